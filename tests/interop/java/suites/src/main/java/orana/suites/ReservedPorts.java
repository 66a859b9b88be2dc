package orana.suites;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/** The ports that the scenario has reserved for this JVM, from the system property {@code orana.ports}. */
public final class ReservedPorts {
    private static final Deque<String> PORTS = new ArrayDeque<>(List.of(System.getProperty("orana.ports").split(",")));

    /** Hands out the ports in turn, so that a stopped server finds its ports free when its test restarts it. */
    public static synchronized int next() {
        for (int tried = 0; tried < PORTS.size(); tried++) {
            PORTS.addLast(PORTS.removeFirst());
            try (var probe = new ServerSocket(Integer.parseInt(PORTS.getLast()), 1, InetAddress.getLoopbackAddress())) {
                return probe.getLocalPort();
            } catch (IOException inUse) {
                // An earlier test has left its server running.
            }
        }
        throw new IllegalStateException("all reserved ports are in use");
    }
}
