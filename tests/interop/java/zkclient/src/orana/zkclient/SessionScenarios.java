// The lifecycle of a session: creation, reconnects, server restarts, takeover, close and expiry.
package orana.zkclient;

import static orana.stage.Check.becomes;
import static orana.stage.Check.equal;
import static orana.stage.Check.refused;
import static orana.stage.Check.that;

import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import orana.stage.ScenarioRunner;
import orana.zkclient.TestSessions.EventRecorder;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

final class SessionScenarios {
    private static final byte[] NOTHING = new byte[0];

    private SessionScenarios() {}

    static void on(ScenarioRunner stage) {
        stage.together("a_timeout_is_kept_within_the_bounds", () -> bounds(stage));
        stage.together("a_lost_connection_is_not_a_lost_session", () -> lostConnection(stage));
        stage.together("a_session_is_resumed_by_id_and_password", () -> resumed(stage));
        stage.together("a_wrong_password_is_refused_and_harms_nobody", () -> wrongPassword(stage));
        stage.together("a_session_that_moved_leaves_its_old_connection", () -> moved(stage));
        stage.together("a_closed_session_is_over", () -> closed(stage));
        stage.together("a_silent_session_expires_in_time", () -> expires(stage));
        stage.together("a_session_closed_elsewhere_is_told_as_expired", () -> killedElsewhere(stage));
        stage.alone("a_killed_server_comes_back_with_everything", () -> restart(stage));
    }

    private static void bounds(ScenarioRunner stage) throws Exception {
        for (int[] pair : new int[][] {{1_500, 4_000}, {9_000, 9_000}, {1_000_000, 40_000}}) {
            try (var session = TestSessions.open(stage.address(), pair[0])) {
                equal("asked for " + pair[0], pair[1], session.zk().getSessionTimeout());
                that("an id", session.zk().getSessionId() > 0);
                equal("a password", 16, session.zk().getSessionPasswd().length);
            }
        }
    }

    private static void lostConnection(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        try (var session = TestSessions.open(wire.address(), 20_000); var other = TestSessions.open(stage.address())) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "lost");
            zk.create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            long id = zk.getSessionId();
            wire.cut();
            becomes("disconnected", 10_000, true, () -> session.recorder().hasState(KeeperState.Disconnected));
            refused("a call meanwhile", KeeperException.ConnectionLossException.class, () -> zk.exists(root, false));
            that("the ephemeral stays", other.zk().exists(root + "/e", false) != null);
            wire.restore();
            becomes("connected again", 10_000, true, session::connected);
            equal("the same session", id, zk.getSessionId());
            that("its ephemeral is still its own", zk.exists(root + "/e", false).getEphemeralOwner() == id);
            that("no expiry was reported", !session.recorder().hasState(KeeperState.Expired));
        }
    }

    private static void resumed(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        var first = TestSessions.open(wire.address(), 20_000);
        String root = TestSessions.root(first.zk(), "resumed");
        first.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        wire.cut();
        becomes("disconnected", 10_000, true, () -> first.recorder().hasState(KeeperState.Disconnected));
        try (var second = TestSessions.resume(stage.address(), 10_000, first.zk().getSessionId(), first.zk().getSessionPasswd())) {
            that("connected", second.connected());
            equal("the id", first.zk().getSessionId(), second.zk().getSessionId());
            equal("a new timeout was negotiated", 10_000, second.zk().getSessionTimeout());
            equal("it owns the ephemeral", List.of(root + "/e"), second.zk().getEphemerals());
        }
        // Closing the second handle ended the session for both.
        wire.restore();
        becomes("the first client sees the expiry", 20_000, true, () -> first.recorder().hasState(KeeperState.Expired));
    }

    private static void wrongPassword(ScenarioRunner stage) throws Exception {
        try (var firstClient = TestSessions.open(stage.address(), 20_000)) {
            String root = TestSessions.root(firstClient.zk(), "wrongpw");
            firstClient.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            var secondClient = TestSessions.resume(stage.address(), 20_000, firstClient.zk().getSessionId(), "0123456789abcdef".getBytes());
            becomes("the second client sees the expiry", 10_000, true, () -> secondClient.recorder().hasState(KeeperState.Expired));
            becomes("the first client keeps its ephemeral node", 10_000, true, () -> stillHas(firstClient.zk(), root + "/e"));
            secondClient.close();
            var stranger = TestSessions.resume(stage.address(), 20_000, 0x7777_0000_1234L, new byte[16]);
            becomes("an unknown id is refused too", 10_000, true, () -> stranger.recorder().hasState(KeeperState.Expired));
            stranger.close();
            becomes("and still", 10_000, true, () -> stillHas(firstClient.zk(), root + "/e"));
        }
    }

    /** ZooKeeper also closes the valid connection, before it checks the password. */
    private static boolean stillHas(ZooKeeper zk, String path) throws Exception {
        try {
            return zk.exists(path, false) != null;
        } catch (KeeperException.ConnectionLossException connecting) {
            return false;
        }
    }

    private static void moved(ScenarioRunner stage) throws Exception {
        var first = TestSessions.open(stage.address(), 20_000);
        String root = TestSessions.root(first.zk(), "moved");
        first.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        var second = TestSessions.resume(stage.address(), 20_000, first.zk().getSessionId(), first.zk().getSessionPasswd());
        becomes("the old connection was closed", 10_000, true, () -> first.recorder().hasState(KeeperState.Disconnected));
        // Both handles now take the session from each other. Closing either one ends it.
        for (boolean ended = false; !ended;) {
            try {
                second.zk().delete(root + "/e", -1);
                ended = true;
            } catch (KeeperException.ConnectionLossException again) {
                ended = first.zk().getState() == ZooKeeper.States.CLOSED;
            } catch (KeeperException.NoNodeException done) {
                ended = true;
            }
        }
        second.close();
        becomes("the old handle learns that the session is over", 20_000, false, () -> first.zk().getState().isAlive());
    }

    private static void closed(ScenarioRunner stage) throws Exception {
        try (var other = TestSessions.open(stage.address())) {
            var session = TestSessions.open(stage.address());
            String root = TestSessions.root(session.zk(), "closed");
            session.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            session.zk().create(root + "/p", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            long id = session.zk().getSessionId();
            byte[] password = session.zk().getSessionPasswd();
            session.close();
            equal("only the persistent one stays, at once", List.of("p"), other.zk().getChildren(root, false));
            refused("a call on a closed handle", KeeperException.SessionExpiredException.class, () -> session.zk().exists(root, false));
            var late = TestSessions.resume(stage.address(), 20_000, id, password);
            becomes("it cannot be resumed", 10_000, true, () -> late.recorder().hasState(KeeperState.Expired));
            late.close();
        }
    }

    private static void expires(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        try (var other = TestSessions.open(stage.address())) {
            var silent = TestSessions.open(wire.address(), 4_000);
            String root = TestSessions.root(silent.zk(), "silent");
            silent.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            EventRecorder recorder = new EventRecorder();
            other.zk().exists(root + "/e", recorder);
            wire.cut();
            long cut = System.nanoTime();
            becomes("the ephemeral node is deleted", 12_000, List.of("NodeDeleted " + root + "/e"), recorder::nodeEvents);
            long lived = (System.nanoTime() - cut) / 1_000_000;
            // The last renewal can be a third of the timeout before the disconnect, and expiry is rounded
            // up to a tick.
            that("not before its time: " + lived + " ms", lived >= 4_000 * 2 / 3 - 400);
            // A second timeout would take more than two seconds longer.
            that("not long after: " + lived + " ms", lived <= 4_000 + 2_000 + 2_000);
            wire.restore();
            becomes("the client learns it", 10_000, true, () -> silent.recorder().hasState(KeeperState.Expired));
            refused("its handle is dead", KeeperException.SessionExpiredException.class, () -> silent.zk().exists(root, false));
        }
    }

    private static void killedElsewhere(ScenarioRunner stage) throws Exception {
        var wire = stage.wire();
        var session = TestSessions.open(wire.address(), 20_000);
        String root = TestSessions.root(session.zk(), "elsewhere");
        session.zk().create(root + "/e", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
        wire.cut();
        becomes("disconnected", 10_000, true, () -> session.recorder().hasState(KeeperState.Disconnected));
        TestSessions.resume(stage.address(), 20_000, session.zk().getSessionId(), session.zk().getSessionPasswd()).close();
        wire.restore();
        becomes("expired", 20_000, true, () -> session.recorder().hasState(KeeperState.Expired));
        session.close();
    }

    private static void restart(ScenarioRunner stage) throws Exception {
        try (var session = TestSessions.open(stage.address(), 20_000)) {
            ZooKeeper zk = session.zk();
            String root = TestSessions.root(zk, "restart");
            zk.addAuthInfo("digest", "bob:secret".getBytes());
            zk.create(root + "/e", "e".getBytes(), Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
            zk.create(root + "/s-", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL);
            zk.setData(root, "kept".getBytes(), -1);
            EventRecorder oneShot = new EventRecorder();
            EventRecorder deep = new EventRecorder();
            zk.getData(root, oneShot, null);
            zk.create(root + "/deep", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            zk.addWatch(root + "/deep", deep, AddWatchMode.PERSISTENT_RECURSIVE);
            Stat before = zk.exists(root, false);
            long id = zk.getSessionId();
            stage.killServer();
            becomes("disconnected", 10_000, true, () -> session.recorder().hasState(KeeperState.Disconnected));
            stage.startServer();
            becomes("connected again", 20_000, true, session::connected);
            equal("the same session", id, zk.getSessionId());
            equal("the same stat", before, zk.exists(root, false));
            equal("the same data", "e", new String(zk.getData(root + "/e", false, null)));
            equal("its owner", List.of(root + "/e"), zk.getEphemerals());
            equal("no number comes twice", root + "/s-0000000003",
                    zk.create(root + "/s-", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_SEQUENTIAL));
            zk.create(root + "/deep/new", NOTHING, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            that("zxids go on", zk.setData(root, NOTHING, -1).getMzxid() > before.getPzxid());
            CountDownLatch answered = new CountDownLatch(1);
            zk.sync(root, (code, path, context) -> answered.countDown(), null);
            that("answered", answered.await(10, TimeUnit.SECONDS));
            equal("a one-shot watch was armed again", List.of("NodeDataChanged " + root), oneShot.nodeEvents());
            equal("a persistent one too", List.of("NodeCreated " + root + "/deep/new"), deep.nodeEvents());
        }
    }
}
