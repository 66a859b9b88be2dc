package orana.suites;

import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.security.NoSuchAlgorithmException;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.auth.DigestAuthenticationProvider;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the upstream test class that the argument names. Prints {@code PASSED METHOD} or {@code FAILED METHOD ERROR} for
 * each test, and {@code DONE} at the end. The scenario decides which failures are expected.
 *
 * <p>The tests leave system properties and threads behind, so each class needs its own JVM, as in the upstream builds.
 */
public final class Main implements TestExecutionListener {
    private static final PrintStream RESULTS = System.out;
    private static final String FACTORY = OranaCnxnFactory.class.getName();

    public static void main(String[] arguments) throws NoSuchAlgorithmException {
        // The tests print, too.
        System.setOut(System.err);
        new Thread(Main::exitAtEndOfInput).start();
        System.setProperty(ServerCnxnFactory.ZOOKEEPER_SERVER_CNXN_FACTORY, FACTORY);
        // ZooKeeper's build gives all tests this superuser.
        System.setProperty(OranaServer.SUPER_DIGEST_PROPERTY, DigestAuthenticationProvider.generateDigest("super:test"));
        var request = LauncherDiscoveryRequestBuilder.request()
                .selectors(DiscoverySelectors.selectClass(arguments[0]))
                .configurationParameter("junit.jupiter.execution.timeout.default", "5m");
        LauncherFactory.create().execute(request.build(), new Main());
        RESULTS.println("DONE");
        exit();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        System.err.println("==== " + test.getUniqueId());
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        result.getThrowable().ifPresent(Throwable::printStackTrace);
        // A class whose setup fails, or a test that aborts, prints too few results. The scenario counts them.
        if (!test.isTest() || !(test.getSource().orElse(null) instanceof MethodSource method)) {
            return;
        }
        if (!FACTORY.equals(System.getProperty(ServerCnxnFactory.ZOOKEEPER_SERVER_CNXN_FACTORY))) {
            result = TestExecutionResult.failed(new AssertionError("the class selects a real ZooKeeper server"));
        }
        switch (result.getStatus()) {
            case SUCCESSFUL -> RESULTS.println("PASSED " + method.getMethodName());
            case FAILED -> RESULTS.println("FAILED " + method.getMethodName() + " " + firstLine(result));
            case ABORTED -> { }
        }
    }

    private static String firstLine(TestExecutionResult result) {
        return result.getThrowable().flatMap(error -> error.toString().lines().findFirst()).orElse("");
    }

    private static void exitAtEndOfInput() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException closed) {
            // The same as the end of the input.
        }
        exit();
    }

    /** Some tests never stop their servers. */
    private static void exit() {
        ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().halt(0);
    }
}
