// Calls that a 3.9 client has and a 3.8 client has not. If the 3.8 server answers differently, the
// scenario describes it.
package orana.zk39;

import static orana.stage.Check.becomes;
import static orana.stage.Check.equal;
import static orana.stage.Check.refused;
import static orana.stage.Check.that;
import static orana.zkclient.WatchScenarios.settle;

import java.util.List;
import orana.stage.ScenarioRunner;
import orana.zkclient.TestSessions;
import orana.zkclient.TestSessions.EventRecorder;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.WatcherType;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

final class Version39Scenarios {
    private static final byte[] NOTHING = new byte[0];

    private Version39Scenarios() {}

    static void on(ScenarioRunner stage) {
        stage.together("sync_can_be_waited_for", () -> sync(stage));
        stage.together("each_kind_of_watch_can_be_removed_by_its_name", () -> removeByKind(stage));
        stage.together("kinds_of_watches_on_one_path_are_independent", () -> independent(stage));
        stage.together("an_event_carries_the_zxid_of_its_change", () -> eventZxid(stage));
        stage.together("a_transaction_answers_creates_as_they_were_asked", () -> createResults(stage));
    }

    private static void sync(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            session.zk().sync(TestSessions.root(session.zk(), "sync39"));
            session.zk().sync("/no-such-node");
        }
    }

    private static void removeByKind(ScenarioRunner stage) throws Exception {
        if (!stage.speaksThreeNine()) {
            // A 3.8 server supports only three kinds and answers with a marshalling error.
            try (var session = TestSessions.open(stage.address())) {
                String root = TestSessions.root(session.zk(), "kinds38");
                EventRecorder recorder = new EventRecorder();
                session.zk().addWatch(root, recorder, AddWatchMode.PERSISTENT);
                refused("an unknown kind", KeeperException.MarshallingErrorException.class, () -> {
                    session.zk().removeWatches(root, recorder, WatcherType.Persistent, false);
                    return null;
                });
            }
            return;
        }
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "kinds");
            EventRecorder persistent = new EventRecorder();
            EventRecorder recursive = new EventRecorder();
            EventRecorder oneShot = new EventRecorder();
            zk.addWatch(root, persistent, AddWatchMode.PERSISTENT);
            zk.addWatch(root, recursive, AddWatchMode.PERSISTENT_RECURSIVE);
            zk.getData(root, oneShot, null);
            zk.removeWatches(root, persistent, WatcherType.Persistent, false);
            other.zk().setData(root, NOTHING, -1);
            becomes("recursive stays", 5_000, List.of("NodeDataChanged " + root), recursive::nodeEvents);
            becomes("one-shot stays", 5_000, List.of("NodeDataChanged " + root), oneShot::nodeEvents);
            equal("persistent is gone", List.of(), nodeEvents(persistent));
            zk.removeWatches(root, recursive, WatcherType.PersistentRecursive, false);
            refused("a second time", KeeperException.NoWatcherException.class, () -> {
                zk.removeWatches(root, recursive, WatcherType.PersistentRecursive, false);
                return null;
            });
            other.zk().setData(root, NOTHING, -1);
            settle(zk, root);
            equal("recursive is gone", List.of("NodeDataChanged " + root), nodeEvents(recursive));
        }
    }

    private static void independent(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "independent");
            EventRecorder persistent = new EventRecorder();
            EventRecorder oneShot = new EventRecorder();
            zk.addWatch(root, persistent, AddWatchMode.PERSISTENT);
            zk.getData(root, oneShot, null);
            for (int i = 0; i < 3; i++) {
                other.zk().setData(root, NOTHING, -1);
            }
            settle(zk, root);
            equal("one-shot", 1, oneShot.nodeEvents().size());
            // On a 3.8 server, the one-shot watch replaces the persistent one.
            equal("persistent", stage.speaksThreeNine() ? 3 : 1, persistent.nodeEvents().size());
        }
    }

    private static void eventZxid(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address()); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "zxid");
            EventRecorder recorder = new EventRecorder();
            zk.addWatch(root, recorder, AddWatchMode.PERSISTENT_RECURSIVE);
            Stat changed = other.zk().setData(root, NOTHING, -1);
            Stat created = new Stat();
            other.zk().create(root + "/a", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT, created);
            settle(zk, root);
            List<Long> expected = stage.speaksThreeNine()
                    ? List.of(changed.getMzxid(), created.getCzxid())
                    : List.of(WatchedEvent.NO_ZXID, WatchedEvent.NO_ZXID);
            equal("zxids", expected, recorder.events().stream().map(WatchedEvent::getZxid).toList());
        }
    }

    private static void createResults(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "results");
            List<OpResult> results = zk.multi(List.of(
                    Op.create(root + "/p", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT),
                    Op.create(root + "/c", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.CONTAINER),
                    Op.create(root + "/t", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_WITH_TTL, 60_000)));
            that("a plain create has no stat", ((OpResult.CreateResult) results.get(0)).getStat() == null);
            for (int i = 1; i < 3; i++) {
                OpResult.CreateResult result = (OpResult.CreateResult) results.get(i);
                equal("the stat of " + result.getPath(), zk.exists(result.getPath(), false), result.getStat());
            }
        }
    }

    private static List<String> nodeEvents(EventRecorder recorder) {
        return recorder.nodeEvents().stream().filter(event -> event.startsWith("Node")).toList();
    }
}
