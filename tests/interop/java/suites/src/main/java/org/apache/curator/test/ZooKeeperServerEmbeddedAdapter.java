package org.apache.curator.test;

import java.util.List;
import java.util.Properties;
import orana.suites.OranaServer;
import orana.suites.ReservedPorts;

/** Replaces the class through which Curator's {@code TestingServer} and {@code TestingCluster} start each server. */
public class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
    /** ZooKeeper's default for {@code maxClientCnxns}. */
    private static final String MAX_CONNECTIONS_PER_ADDRESS = "60";

    private volatile OranaServer server;
    private volatile int port;

    @Override
    public void start(QuorumPeerConfigBuilder builder) {
        InstanceSpec spec = builder.getInstanceSpec();
        Properties config = configOf(builder);
        int requestedPort = Integer.parseInt(config.getProperty("clientPort"));
        port = requestedPort == 0 ? ReservedPorts.next() : requestedPort;
        server = new OranaServer(
                spec.getDataDirectory().toPath(),
                port,
                Integer.parseInt(config.getProperty("tickTime")),
                Integer.parseInt(config.getProperty("maxClientCnxns", MAX_CONNECTIONS_PER_ADDRESS)));
        server.set("min-session-timeout", config.getProperty("minSessionTimeout") + "ms");

        // An ensemble has a line `server.ID=HOST:PEER_PORT:…` for each server.
        List<Integer> peerPorts = config.stringPropertyNames().stream()
                .filter(key -> key.startsWith("server."))
                .sorted()
                .map(key -> Integer.valueOf(config.getProperty(key).split(":")[1]))
                .toList();
        if (peerPorts.isEmpty()) {
            server.startStandalone();
        } else {
            server.startInEnsemble(spec.getQuorumPort(), peerPorts);
        }
    }

    @Override
    public int getClientPort() {
        return port;
    }

    @Override
    public void kill() {
        close();
    }

    @Override
    public void close() {
        if (server != null) {
            server.stop();
        }
    }

    private static Properties configOf(QuorumPeerConfigBuilder builder) {
        try {
            return builder.buildProperties();
        } catch (Exception error) {
            throw new IllegalStateException(error);
        }
    }
}
