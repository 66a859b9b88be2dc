// A client that a test controls through standard input: it writes with Curator, and changes the members of the
// ensemble with the administration client of ZooKeeper.
package orana.curator5;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.admin.ZooKeeperAdmin;
import org.apache.zookeeper.data.Stat;

public final class EnsembleClient {
    private EnsembleClient() {}

    public static void main(String[] args) throws Exception {
        CuratorFramework client = args.length > 1 ? TestClients.logIn(args[0], args[1]) : TestClients.open(args[0]);
        System.out.println("connected " + session(client));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "servers" ->
                    System.out.println("servers " + client.getZookeeperClient().getCurrentConnectionString());
                case "write" -> {
                    client.create().withMode(CreateMode.EPHEMERAL).forPath(words[1]);
                    System.out.println("written " + session(client));
                }
                // reconfig SERVER PASSWORD JOINING LEAVING, where `-` stands for nothing.
                case "reconfig" -> System.out.println("answer " + reconfigure(words));
                default -> throw new IllegalArgumentException(line);
            }
        }
        client.close();
    }

    private static String session(CuratorFramework client) throws Exception {
        return Long.toHexString(client.getZookeeperClient().getZooKeeper().getSessionId());
    }

    private static String reconfigure(String[] words) throws Exception {
        CompletableFuture<Void> connected = new CompletableFuture<>();
        try (ZooKeeperAdmin admin = new ZooKeeperAdmin(words[1], 15_000, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.complete(null);
            }
        })) {
            connected.get(20, TimeUnit.SECONDS);
            admin.addAuthInfo("digest", ("super:" + words[2]).getBytes(StandardCharsets.UTF_8));
            byte[] members = admin.reconfigure(optional(words[3]), optional(words[4]), null, -1, new Stat());
            return new String(members, StandardCharsets.UTF_8).replace('\n', ' ');
        } catch (KeeperException refusal) {
            return "refused " + refusal.code().intValue();
        }
    }

    private static String optional(String word) {
        return word.equals("-") ? null : word;
    }
}
