// Watches: their events, the order of events and replies, watches after a reconnect, and removal.
package orana.zkclient;

import static orana.stage.Check.becomes;
import static orana.stage.Check.equal;
import static orana.stage.Check.refused;
import static orana.stage.Check.that;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import orana.stage.ScenarioRunner;
import orana.zkclient.TestSessions.EventRecorder;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.Watcher.WatcherType;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

public final class WatchScenarios {
    private static final byte[] NOTHING = new byte[0];

    private WatchScenarios() {}

    static void on(ScenarioRunner stage) {
        stage.together("a_one_shot_watch_fires_once", () -> oneShot(stage));
        stage.together("a_watch_on_a_missing_node_tells_its_creation", () -> missing(stage));
        stage.together("a_deletion_is_told_once_to_each_watcher", () -> deletion(stage));
        stage.together("a_persistent_watch_stays", () -> persistent(stage));
        stage.together("a_recursive_watch_sees_every_descendant", () -> recursive(stage));
        stage.together("an_event_comes_before_the_answer_that_shows_it", () -> eventFirst(stage));
        stage.together("events_come_in_the_order_of_the_changes", () -> inOrder(stage));
        stage.together("removed_watches_are_silent", () -> removal(stage));
        stage.together("one_shot_watches_are_caught_up_after_a_reconnect", () -> caughtUp(stage));
        stage.together("persistent_watches_go_on_after_a_reconnect", () -> persistentReconnect(stage));
        stage.together("an_acl_change_is_not_an_event", () -> aclSilent(stage));
        stage.together("the_end_of_a_session_tells_its_ephemerals", () -> sessionEnd(stage));
        stage.together("a_transaction_is_told_step_by_step", () -> transaction(stage));
    }

    private static void oneShot(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "oneshot");
            EventRecorder data = new EventRecorder();
            EventRecorder exists = new EventRecorder();
            EventRecorder children = new EventRecorder();
            zk.getData(root, data, null);
            zk.exists(root, exists);
            zk.getChildren(root, children);
            for (int i = 0; i < 3; i++) {
                other.zk().setData(root, NOTHING, -1);
                make(other.zk(), root + "/c" + i);
            }
            zk.getData(root, false, null);
            settle(zk, root);
            equal("data", List.of("NodeDataChanged " + root), data.nodeEvents());
            equal("exists", List.of("NodeDataChanged " + root), exists.nodeEvents());
            equal("children", List.of("NodeChildrenChanged " + root), children.nodeEvents());
            zk.getChildren(root, children, new Stat());
            other.zk().delete(root + "/c0", -1);
            settle(zk, root);
            equal("a deleted child", 2, children.nodeEvents().size());
        }
    }

    private static void missing(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "missing");
            EventRecorder exists = new EventRecorder();
            EventRecorder failed = new EventRecorder();
            equal("not there", null, zk.exists(root + "/later", exists));
            refused("get", KeeperException.NoNodeException.class, () -> zk.getData(root + "/later", failed, null));
            refused("children", KeeperException.NoNodeException.class, () -> zk.getChildren(root + "/later", failed));
            make(zk, root + "/later");
            make(zk, root + "/later/child");
            settle(zk, root);
            equal("exists", List.of("NodeCreated " + root + "/later"), exists.nodeEvents());
            equal("a failed read leaves no watch", List.of(), failed.nodeEvents());
        }
    }

    private static void deletion(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "deletion");
            make(zk, root + "/x");
            EventRecorder data = new EventRecorder();
            EventRecorder children = new EventRecorder();
            EventRecorder parent = new EventRecorder();
            zk.getData(root + "/x", data, null);
            zk.getChildren(root + "/x", children);
            zk.getChildren(root, parent);
            zk.delete(root + "/x", -1);
            settle(zk, root);
            equal("data", List.of("NodeDeleted " + root + "/x"), data.nodeEvents());
            equal("children", List.of("NodeDeleted " + root + "/x"), children.nodeEvents());
            equal("parent", List.of("NodeChildrenChanged " + root), parent.nodeEvents());
        }
    }

    private static void persistent(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "persistent");
            EventRecorder recorder = new EventRecorder();
            zk.addWatch(root + "/x", recorder, AddWatchMode.PERSISTENT);
            List<String> expected = new ArrayList<>();
            for (int round = 0; round < 2; round++) {
                make(other.zk(), root + "/x");
                other.zk().setData(root + "/x", NOTHING, -1);
                make(other.zk(), root + "/x/c");
                other.zk().setData(root + "/x/c", NOTHING, -1);
                other.zk().delete(root + "/x/c", -1);
                other.zk().delete(root + "/x", -1);
                for (String type : List.of("NodeCreated", "NodeDataChanged", "NodeChildrenChanged", "NodeChildrenChanged", "NodeDeleted")) {
                    expected.add(type + " " + root + "/x");
                }
            }
            becomes("each change of that path", 5_000, expected, recorder::nodeEvents);
            EventRecorder byDefault = session.recorder();
            zk.addWatch(root + "/y", AddWatchMode.PERSISTENT);
            make(other.zk(), root + "/y");
            becomes("the default watcher", 5_000, List.of("NodeCreated " + root + "/y"), byDefault::nodeEvents);
        }
    }

    private static void recursive(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "recursive");
            EventRecorder deep = new EventRecorder();
            EventRecorder children = new EventRecorder();
            zk.addWatch(root, deep, AddWatchMode.PERSISTENT_RECURSIVE);
            zk.getChildren(root, children);
            make(other.zk(), root + "/a");
            make(other.zk(), root + "/a/b");
            other.zk().setData(root + "/a/b", NOTHING, -1);
            other.zk().delete(root + "/a/b", -1);
            other.zk().setData(root, NOTHING, -1);
            make(other.zk(), root + "x");
            other.zk().delete(root + "x", -1);
            becomes("created, changed, deleted, never children", 5_000,
                    List.of("NodeCreated " + root + "/a", "NodeCreated " + root + "/a/b", "NodeDataChanged " + root + "/a/b",
                            "NodeDeleted " + root + "/a/b", "NodeDataChanged " + root),
                    () -> deep.nodeEvents().stream().filter(event -> !event.startsWith("NodeChildrenChanged")).toList());
            // A 3.8 client also passes events of its child watches to recursive watchers.
            settle(zk, root);
            equal("a child watch beside it", List.of("NodeChildrenChanged " + root), children.nodeEvents());
        }
    }

    private static void eventFirst(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "before");
            // The client passes replies and events to callbacks through one queue, in the order of the
            // connection.
            for (int round = 1; round <= 50; round++) {
                List<String> seen = Collections.synchronizedList(new ArrayList<>());
                zk.getData(root, event -> seen.add("event"), null);
                CountDownLatch answered = new CountDownLatch(1);
                if (round % 2 == 0) {
                    zk.setData(root, NOTHING, -1, (code, path, context, stat) -> {
                        seen.add("answer");
                        answered.countDown();
                    }, null);
                } else {
                    other.zk().setData(root, NOTHING, -1);
                    zk.getData(root, false, (code, path, context, data, stat) -> {
                        seen.add("answer");
                        answered.countDown();
                    }, null);
                }
                that("answered", answered.await(10, TimeUnit.SECONDS));
                equal("round " + round, List.of("event", "answer"), List.copyOf(seen));
            }
        }
    }

    private static void inOrder(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var writer = TestSessions.open(stage.address())) {
            String root = TestSessions.root(session.zk(), "order");
            EventRecorder recorder = new EventRecorder();
            session.zk().addWatch(root, recorder, AddWatchMode.PERSISTENT_RECURSIVE);
            List<String> expected = new ArrayList<>();
            CountDownLatch answered = new CountDownLatch(900);
            for (int i = 0; i < 300; i++) {
                String path = root + "/n" + i;
                writer.zk().create(path, NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT,
                        (org.apache.zookeeper.AsyncCallback.StringCallback) (code, asked, context, name) -> answered.countDown(), null);
                writer.zk().setData(path, NOTHING, -1, (code, asked, context, stat) -> answered.countDown(), null);
                writer.zk().delete(path, -1, (code, asked, context) -> answered.countDown(), null);
                expected.addAll(List.of("NodeCreated " + path, "NodeDataChanged " + path, "NodeDeleted " + path));
            }
            that("all answered", answered.await(30, TimeUnit.SECONDS));
            settle(session.zk(), root);
            equal("nine hundred events", expected, recorder.nodeEvents());
        }
    }

    private static void removal(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "removal");
            EventRecorder data = new EventRecorder();
            EventRecorder children = new EventRecorder();
            EventRecorder persistent = new EventRecorder();
            EventRecorder recursive = new EventRecorder();
            zk.getData(root, data, null);
            zk.getChildren(root, children);
            zk.removeWatches(root, data, WatcherType.Data, false);
            zk.removeWatches(root, children, WatcherType.Children, false);
            zk.addWatch(root + "/p", persistent, AddWatchMode.PERSISTENT);
            zk.addWatch(root + "/r", recursive, AddWatchMode.PERSISTENT_RECURSIVE);
            zk.removeWatches(root + "/p", persistent, WatcherType.Any, false);
            zk.removeAllWatches(root + "/r", WatcherType.Any, false);
            refused("a second time", KeeperException.NoWatcherException.class, () -> {
                zk.removeWatches(root, data, WatcherType.Data, false);
                return null;
            });
            other.zk().setData(root, NOTHING, -1);
            make(other.zk(), root + "/p");
            make(other.zk(), root + "/r");
            make(other.zk(), root + "/r/x");
            settle(zk, root);
            List<String> nodeEvents = new ArrayList<>();
            for (EventRecorder recorder : List.of(data, children, persistent, recursive)) {
                nodeEvents.addAll(recorder.nodeEvents().stream().filter(event -> event.startsWith("Node")).toList());
            }
            equal("no change is reported", List.of(), nodeEvents);
            // A watch of another kind on the same path stays.
            EventRecorder stays = new EventRecorder();
            zk.getData(root, stays, null);
            zk.getChildren(root, stays);
            zk.removeAllWatches(root, WatcherType.Children, false);
            other.zk().setData(root, NOTHING, -1);
            make(other.zk(), root + "/q");
            settle(zk, root);
            equal("data only", true, stays.nodeEvents().contains("NodeDataChanged " + root));
            equal("not children", false, stays.nodeEvents().contains("NodeChildrenChanged " + root));
        }
    }

    private static void caughtUp(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        try (var session = TestSessions.open(wire.address(), 20_000); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "caughtup");
            for (String name : List.of("changed", "deleted", "quiet", "parent")) {
                make(zk, root + "/" + name);
            }
            EventRecorder recorder = new EventRecorder();
            zk.getData(root + "/changed", recorder, null);
            zk.getData(root + "/deleted", recorder, null);
            zk.getData(root + "/quiet", recorder, null);
            zk.exists(root + "/created", recorder);
            zk.exists(root + "/still-missing", recorder);
            zk.getChildren(root + "/parent", recorder);
            wire.cut();
            becomes("disconnected", 10_000, true, () -> session.recorder().hasState(Watcher.Event.KeeperState.Disconnected));
            other.zk().setData(root + "/changed", NOTHING, -1);
            other.zk().delete(root + "/deleted", -1);
            make(other.zk(), root + "/created");
            make(other.zk(), root + "/parent/child");
            wire.restore();
            List<String> missed = List.of("NodeChildrenChanged " + root + "/parent", "NodeCreated " + root + "/created",
                    "NodeDataChanged " + root + "/changed", "NodeDeleted " + root + "/deleted");
            becomes("what was missed", 10_000, missed, () -> recorder.nodeEvents().stream().sorted().toList());
            other.zk().setData(root + "/quiet", NOTHING, -1);
            make(other.zk(), root + "/still-missing");
            other.zk().setData(root + "/changed", NOTHING, -1);
            settle(zk, root);
            List<String> later = new ArrayList<>(recorder.nodeEvents());
            equal("the quiet ones are still armed, the others fired", 6, later.size());
            that("quiet", later.contains("NodeDataChanged " + root + "/quiet"));
            that("missing", later.contains("NodeCreated " + root + "/still-missing"));
        }
    }

    private static void persistentReconnect(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        try (var session = TestSessions.open(wire.address(), 20_000); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "goeson");
            EventRecorder persistent = new EventRecorder();
            EventRecorder recursive = new EventRecorder();
            EventRecorder oneShot = new EventRecorder();
            make(zk, root + "/p");
            make(zk, root + "/r");
            zk.addWatch(root + "/p", persistent, AddWatchMode.PERSISTENT);
            zk.addWatch(root + "/r", recursive, AddWatchMode.PERSISTENT_RECURSIVE);
            zk.exists(root + "/a", oneShot);
            wire.blink();
            becomes("connected again", 10_000, true, () -> session.recorder().hasState(Watcher.Event.KeeperState.Disconnected) && session.connected());
            // The client restores its watches before it sends this request.
            settle(zk, root);
            make(other.zk(), root + "/a");
            make(other.zk(), root + "/p/x");
            make(other.zk(), root + "/r/x");
            other.zk().setData(root + "/r/x", NOTHING, -1);
            becomes("persistent", 5_000, List.of("NodeChildrenChanged " + root + "/p"), persistent::nodeEvents);
            becomes("recursive", 5_000, List.of("NodeCreated " + root + "/r/x", "NodeDataChanged " + root + "/r/x"), recursive::nodeEvents);
            becomes("one-shot", 5_000, List.of("NodeCreated " + root + "/a"), oneShot::nodeEvents);
        }
    }

    private static void aclSilent(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "aclsilent");
            EventRecorder recorder = new EventRecorder();
            zk.getData(root, recorder, null);
            zk.setACL(root, Ids.OPEN_ACL_UNSAFE, -1);
            settle(zk, root);
            equal("silence", List.of(), recorder.nodeEvents());
            zk.setData(root, NOTHING, -1);
            settle(zk, root);
            equal("still armed", List.of("NodeDataChanged " + root), recorder.nodeEvents());
        }
    }

    private static void sessionEnd(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "end");
            EventRecorder deep = new EventRecorder();
            EventRecorder children = new EventRecorder();
            var leaving = TestSessions.open(stage.address());
            for (int i = 0; i < 20; i++) {
                leaving.zk().create(root + "/e" + i, NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            }
            zk.addWatch(root, deep, AddWatchMode.PERSISTENT_RECURSIVE);
            zk.getChildren(root, children);
            leaving.close();
            equal("all are gone when close has been answered", List.of(), zk.getChildren(root, false));
            settle(zk, root);
            List<String> deleted = deep.nodeEvents().stream().filter(event -> event.startsWith("NodeDeleted")).toList();
            equal("each deletion was reported once", List.of(20L, 20L), List.of((long) deleted.size(), deleted.stream().distinct().count()));
            equal("and the parent once", List.of("NodeChildrenChanged " + root), children.nodeEvents());
        }
    }

    private static void transaction(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "steps");
            EventRecorder recorder = new EventRecorder();
            zk.addWatch(root, recorder, AddWatchMode.PERSISTENT_RECURSIVE);
            other.zk().transaction()
                    .create(root + "/a", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT)
                    .setData(root + "/a", NOTHING, 0)
                    .delete(root + "/a", 1)
                    .create(root + "/b", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL)
                    .commit();
            becomes("every step", 5_000, List.of("NodeCreated " + root + "/a", "NodeDataChanged " + root + "/a",
                    "NodeDeleted " + root + "/a", "NodeCreated " + root + "/b"), recorder::nodeEvents);
        }
    }

    private static void make(ZooKeeper zk, String path) throws Exception {
        zk.create(path, NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    }

    /** Waits until the watcher has received all events that the server has sent so far. */
    public static void settle(ZooKeeper zk, String path) throws Exception {
        CountDownLatch answered = new CountDownLatch(1);
        zk.sync(path, (code, asked, context) -> answered.countDown(), null);
        that("sync was answered", answered.await(20, TimeUnit.SECONDS));
    }
}
