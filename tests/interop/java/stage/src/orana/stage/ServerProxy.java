// A connection path to the server that a scenario can interrupt. The test runs the proxy.
package orana.stage;

public final class ServerProxy {
    private final ScenarioRunner stage;
    private final String address;

    ServerProxy(ScenarioRunner stage, String address) {
        this.stage = stage;
        this.address = address;
    }

    /** The `host:port` for clients. */
    public String address() {
        return address;
    }

    /** Closes all connections and rejects new ones until `restore`. */
    public void cut() throws Exception {
        stage.ask("cut " + address);
    }

    /** Accepts connections again. */
    public void restore() throws Exception {
        stage.ask("restore " + address);
    }

    /** A short interruption: closes all connections, and accepts new ones immediately. */
    public void blink() throws Exception {
        cut();
        restore();
    }
}
