// The Curator application of the chaos test. Three sessions compete for one lock, and a fourth creates numbered znodes.
// It prints what happened, in the lines that tests/src/chaos/observers.rs reads, and judges nothing.
package orana.curator5;

import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

public final class SteadyWorker {
    private static final String LOCK = "/chaos/lock";
    private static final String WRITES = "/chaos/writes";
    private static final int CONTENDERS = 3;
    private static final int SESSION_MS = 10_000;
    // Longer than a session, so that the session of an isolated holder can expire while it wants to keep the lock.
    private static final int HOLD_MS = 25_000;
    private static final int INTERVAL_MS = 200;

    private final CuratorFramework client;
    private final AtomicBoolean isConnected = new AtomicBoolean();

    private SteadyWorker(String address, String login) throws InterruptedException {
        client = CuratorFrameworkFactory.builder()
                .connectString(address)
                .authorization("digest", login.getBytes(StandardCharsets.UTF_8))
                .sessionTimeoutMs(SESSION_MS)
                .connectionTimeoutMs(SESSION_MS)
                .retryPolicy(new RetryForever(INTERVAL_MS))
                .build();
        client.getConnectionStateListenable().addListener((unused, state) -> isConnected.set(state.isConnected()));
        client.start();
        client.blockUntilConnected();
    }

    /** The arguments are {@code HOST:PORT} and {@code USER:PASSWORD}. */
    public static void main(String[] args) throws Exception {
        SteadyWorker writer = new SteadyWorker(args[0], args[1]);
        writer.client.create().creatingParentsIfNeeded().forPath(WRITES);
        System.out.println("READY");
        startThread(writer::writeForever);
        for (int i = 0; i < CONTENDERS; i++) {
            String name = "contender-" + i;
            startThread(() -> new SteadyWorker(args[0], args[1]).lockForever(name));
        }
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    private static void startThread(Callable<Void> work) {
        new Thread(() -> {
            try {
                work.call();
            } catch (Exception failure) {
                failure.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        }).start();
    }

    private Void writeForever() throws Exception {
        for (long number = 0; ; number++) {
            long start = System.currentTimeMillis();
            System.out.println("WRITE " + start + " " + number + " " + create(WRITES + "/" + number));
            Thread.sleep(INTERVAL_MS);
        }
    }

    /** Bypasses Curator's retries, which would hide the outcome of the first attempt. */
    private String create(String path) throws Exception {
        try {
            zooKeeper().create(path, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            return "acknowledged";
        } catch (KeeperException failure) {
            return switch (failure.code()) {
                case CONNECTIONLOSS, SESSIONEXPIRED, SESSIONMOVED -> "unknown";
                default -> "rejected";
            };
        }
    }

    private Void lockForever(String name) throws Exception {
        for (;;) {
            InterProcessMutex lock = new InterProcessMutex(client, LOCK);
            ZooKeeper session = zooKeeper();
            try {
                lock.acquire();
                hold(name, session);
                lock.release();
            } catch (KeeperException failure) {
                System.err.println(name + ": " + failure);
                Thread.sleep(INTERVAL_MS);
            }
        }
    }

    /**
     * Reports the hold again and again as it gets longer. As Curator's documentation demands, the client relies on the
     * lock only while it is connected, and only with the session that asked for the lock.
     */
    private void hold(String name, ZooKeeper session) throws InterruptedException {
        long start = System.currentTimeMillis();
        for (long now = start; now < start + HOLD_MS && session.getState().isAlive(); now = System.currentTimeMillis()) {
            if (isConnected.get() && session.getState().isConnected()) {
                System.out.println("HELD " + name + " " + start + " " + now);
            }
            Thread.sleep(INTERVAL_MS);
        }
    }

    private ZooKeeper zooKeeper() throws Exception {
        return client.getZookeeperClient().getZooKeeper();
    }
}
