package orana.suites;

import java.net.InetSocketAddress;
import java.util.Map;
import org.apache.zookeeper.server.ServerCnxn;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;

/**
 * Starts Orana for ZooKeeper's tests. They hand a {@link ZooKeeperServer} to the connection factory that a system
 * property names. This factory only reads that server's settings and never starts it, so a test that looks into the
 * server fails.
 */
public final class OranaCnxnFactory extends ServerCnxnFactory {
    private InetSocketAddress address;
    private int maxConnectionsPerAddress;
    private OranaServer server;

    @Override
    public void configure(InetSocketAddress address, int maxConnectionsPerAddress, int backlog, boolean secure) {
        this.address = address;
        this.maxConnectionsPerAddress = Math.max(0, maxConnectionsPerAddress);
    }

    @Override
    public void startup(ZooKeeperServer original, boolean startServer) {
        var directory = original.getTxnLogFactory().getSnapDir().toPath().resolveSibling("orana");
        server = new OranaServer(directory, getLocalPort(), original.getTickTime(), maxConnectionsPerAddress);
        server.set("min-session-timeout", original.getMinSessionTimeout() + "ms");
        server.set("max-session-timeout", original.getMaxSessionTimeout() + "ms");
        server.startStandalone();
    }

    @Override
    public void shutdown() {
        if (server != null) {
            server.stop();
        }
    }

    @Override
    public InetSocketAddress getLocalAddress() {
        return address;
    }

    @Override
    public int getLocalPort() {
        return address.getPort();
    }

    @Override
    public int getMaxClientCnxnsPerHost() {
        return maxConnectionsPerAddress;
    }

    @Override public void start() { throw internals(); }
    @Override public void join() { throw internals(); }
    @Override public void reconfigure(InetSocketAddress address) { throw internals(); }
    @Override public void closeAll(ServerCnxn.DisconnectReason reason) { throw internals(); }
    @Override public void setMaxClientCnxnsPerHost(int max) { throw internals(); }
    @Override public void resetAllConnectionStats() { throw internals(); }
    @Override public int getSocketListenBacklog() { throw internals(); }
    @Override public Iterable<ServerCnxn> getConnections() { throw internals(); }
    @Override public Iterable<Map<String, Object>> getAllConnectionInfo(boolean brief) { throw internals(); }

    private static UnsupportedOperationException internals() {
        return new UnsupportedOperationException("the test uses the internals of the ZooKeeper server");
    }
}
