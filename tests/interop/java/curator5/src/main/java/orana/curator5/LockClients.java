// Clients that compete for one lock, each with a session of its own. A test controls them through standard input.
package orana.curator5;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

public final class LockClients {
    private static final int SESSION_TIMEOUT_MS = 180_000;

    private final CuratorFramework client;
    private final InterProcessMutex lock;
    // A lock belongs to the thread that has acquired it.
    private final ExecutorService owner = Executors.newSingleThreadExecutor();
    private volatile boolean isConnected;
    private volatile boolean hasLostSession;

    private LockClients(String address) throws Exception {
        client = CuratorFrameworkFactory.newClient(address, SESSION_TIMEOUT_MS, 15_000, new RetryForever(250));
        client.getConnectionStateListenable().addListener((unused, state) -> {
            hasLostSession |= state == ConnectionState.LOST;
            isConnected = state.isConnected();
        });
        client.start();
        client.blockUntilConnected();
        lock = new InterProcessMutex(client, "/locks/orders");
    }

    public static void main(String[] args) throws Exception {
        Map<String, LockClients> clients = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            if (!clients.containsKey(words[1])) {
                clients.put(words[1], new LockClients(args[0]));
            }
            LockClients named = clients.get(words[1]);
            System.out.println(switch (words[0]) {
                case "acquire" -> named.acquire();
                case "release" -> named.release();
                case "status" -> named.status();
                default -> throw new IllegalArgumentException(line);
            });
        }
        System.exit(0);
    }

    /** Returns when the client has its place in the queue. */
    private String acquire() throws Exception {
        int before = lock.getParticipantNodes().size();
        owner.submit(() -> {
            lock.acquire();
            return null;
        });
        while (lock.getParticipantNodes().size() == before) {
            Thread.sleep(100);
        }
        return "queued " + session();
    }

    private String release() throws Exception {
        owner.submit(() -> {
            lock.release();
            return null;
        }).get();
        return "released";
    }

    private String status() throws Exception {
        if (!isConnected) {
            return "status disconnected";
        }
        return "status " + (lock.isAcquiredInThisProcess() ? "holds " : "waits ") + session();
    }

    private String session() throws Exception {
        return hasLostSession ? "lost" : Long.toHexString(client.getZookeeperClient().getZooKeeper().getSessionId());
    }
}
