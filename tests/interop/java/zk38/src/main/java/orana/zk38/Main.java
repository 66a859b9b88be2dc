// The ZooKeeper client 3.8.
package orana.zk38;

import orana.stage.ScenarioRunner;
import orana.zkclient.ClientScenarios;

public final class Main {
    private Main() {}

    public static void main(String[] args) throws InterruptedException {
        ScenarioRunner stage = new ScenarioRunner(args);
        ClientScenarios.on(stage);
        stage.run();
    }
}
