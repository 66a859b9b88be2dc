// Opens Curator clients for the scenarios, and expires their sessions.
package orana.curator5;

import static orana.stage.Check.that;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

final class TestClients {
    private static final AtomicInteger ROOTS = new AtomicInteger();

    private TestClients() {}

    static CuratorFramework open(String address) throws Exception {
        return open(address, 15_000);
    }

    static CuratorFramework open(String address, int timeout) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(address)
                .sessionTimeoutMs(timeout)
                .connectionTimeoutMs(10_000)
                .retryPolicy(new RetryNTimes(40, 250))
                .build();
        client.start();
        that("connected within 20 s", client.blockUntilConnected(20, TimeUnit.SECONDS));
        return client;
    }

    /** Logs in with `USER:PASSWORD`, as Dubbo does. */
    static CuratorFramework logIn(String address, String login) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(address)
                .authorization("digest", login.getBytes(java.nio.charset.StandardCharsets.UTF_8))
                .retryPolicy(new RetryNTimes(40, 250))
                .build();
        client.start();
        that("connected within 60 s", client.blockUntilConnected(60, TimeUnit.SECONDS));
        return client;
    }

    /** Uses Dubbo's retry policy. */
    static CuratorFramework impatient(String address) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(address, 15_000, 5_000, new ExponentialBackoffRetry(50, 3));
        client.start();
        that("connected within 20 s", client.blockUntilConnected(20, TimeUnit.SECONDS));
        return client;
    }

    /** Creates a top-level node for one scenario, so that scenarios do not affect each other. */
    static String root(String name) {
        return "/curator-" + name + "-" + ROOTS.incrementAndGet();
    }

    /** Expires the session of `client`. The client notices it at its next connection. */
    static void expire(String address, CuratorFramework client) throws Exception {
        ZooKeeper expiredClient = client.getZookeeperClient().getZooKeeper();
        long id = expiredClient.getSessionId();
        byte[] password = expiredClient.getSessionPasswd();
        // The client can take its session back before the close of the second client arrives. So this
        // repeats until the session no longer exists.
        for (boolean over = false; !over;) {
            CompletableFuture<KeeperState> decided = new CompletableFuture<>();
            ZooKeeper twin = new ZooKeeper(
                    address,
                    15_000,
                    event -> {
                        if (event.getState() == KeeperState.SyncConnected || event.getState() == KeeperState.Expired) {
                            decided.complete(event.getState());
                        }
                    },
                    id,
                    password);
            over = decided.get(60, TimeUnit.SECONDS) == KeeperState.Expired;
            twin.close();
        }
    }
}
