package orana.suites;

import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;
import org.awaitility.Awaitility;

/**
 * The Orana processes that stand in for one ZooKeeper server of a test. The system property {@code orana.binary} names
 * the binary, and {@code orana.members} says how many members replace a standalone server.
 */
public final class OranaServer {
    static final String SUPER_DIGEST_PROPERTY = "zookeeper.DigestAuthenticationProvider.superDigest";

    private static final String HOST = "127.0.0.1";
    private static final int ANY_PORT = 0;
    private static final int MEMBERS = Integer.getInteger("orana.members");
    private static final Duration START_TIMEOUT = Duration.ofSeconds(60);

    /** The peer addresses of each data directory, which must be the same after a restart. */
    private static final Map<Path, List<String>> PEERS = new ConcurrentHashMap<>();

    private final Path directory;
    private final int port;
    private final Map<String, String> settings = new HashMap<>();
    private final List<Process> processes = new ArrayList<>();

    /** The tests configure ZooKeeper through system properties, which are translated here. */
    public OranaServer(Path directory, int port, int tickMillis, int maxConnectionsPerAddress) {
        this.directory = directory;
        this.port = port;
        set("tick-time", tickMillis + "ms");
        set("max-connections-per-address", Integer.toString(maxConnectionsPerAddress));
        set("test-reap-interval", Integer.getInteger("znode.container.checkIntervalMs", 60_000) + "ms");
        set("handshake-timeout", Integer.getInteger("zookeeper.nio.sessionlessCnxnTimeout", 10_000) + "ms");
        set("super-digest", System.getProperty(SUPER_DIGEST_PROPERTY));
        set("reconfig", Boolean.toString(QuorumPeerConfig.isReconfigEnabled()));
        set("four-letter-words", "*");
        List.of("http", "nacos", "eureka").forEach(protocol -> set(protocol, "off"));
    }

    /** Sets an Orana setting, unless the value is null. */
    public void set(String setting, String value) {
        if (value != null) {
            settings.put(setting, value);
        }
    }

    /**
     * Replaces a standalone server, and returns when it serves clients. The test knows one address, so its clients use
     * only the first member. All members stop and start together, because the test expects that no session expires
     * while its server is down.
     */
    public void startStandalone() {
        if (MEMBERS == 1) {
            spawn(0, Map.of("zookeeper", address(port)));
        } else {
            List<String> peers = PEERS.computeIfAbsent(directory, unused ->
                    Stream.generate(() -> address(ReservedPorts.next())).limit(MEMBERS).toList());
            for (int member = 0; member < MEMBERS; member++) {
                String clients = address(member == 0 ? port : ANY_PORT);
                spawn(member, Map.of("zookeeper", clients, "peer", peers.get(member), "peers", String.join(",", peers)));
            }
        }
        awaitMode("standalone|leader|follower");
    }

    /** Replaces one server of an ensemble. Does not wait for quorum, because the test starts the others afterward. */
    public void startInEnsemble(int peerPort, List<Integer> peerPorts) {
        String peers = peerPorts.stream().map(OranaServer::address).collect(joining(","));
        spawn(0, Map.of("zookeeper", address(port), "client-address", address(port), "peer", address(peerPort), "peers", peers));
    }

    /** Kills the processes, so that each test that restarts its server also tests recovery from a crash. */
    public void stop() {
        List<Process> stopped = List.copyOf(processes);
        try {
            checkRunning();
        } finally {
            processes.clear();
            stopped.forEach(Process::destroyForcibly);
            stopped.forEach(process -> process.onExit().join());
        }
    }

    private void spawn(int member, Map<String, String> ownSettings) {
        var command = new ArrayList<>(List.of(System.getProperty("orana.binary"), "server"));
        command.add("--data=" + directory.resolve("member-" + member));
        settings.forEach((setting, value) -> command.add("--" + setting + "=" + value));
        ownSettings.forEach((setting, value) -> command.add("--" + setting + "=" + value));
        var builder = new ProcessBuilder(command).redirectOutput(Redirect.DISCARD).redirectError(Redirect.INHERIT);
        // This variable is for the tests. The server warns of unknown variables with its prefix.
        builder.environment().remove("ORANA_BIN");
        try {
            processes.add(builder.start());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private void awaitMode(String modes) {
        Awaitility.await("quorum").atMost(START_TIMEOUT).pollInterval(Duration.ofMillis(20))
                .pollInSameThread().dontCatchUncaughtExceptions()
                .until(() -> {
                    checkRunning();
                    return status().lines().anyMatch(line -> line.matches("Mode: (" + modes + ")"));
                });
    }

    /** The response to {@code srvr}, which is empty until the port is open. */
    private String status() {
        try (var socket = new Socket(HOST, port)) {
            socket.setSoTimeout((int) START_TIMEOUT.toMillis());
            socket.getOutputStream().write("srvr".getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
        } catch (IOException closed) {
            return "";
        }
    }

    private void checkRunning() {
        for (Process process : processes) {
            if (!process.isAlive()) {
                throw new AssertionError("Orana exited with status " + process.exitValue());
            }
        }
    }

    private static String address(int port) {
        return HOST + ":" + port;
    }
}
