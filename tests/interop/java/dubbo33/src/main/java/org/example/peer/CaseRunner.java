package org.example.peer;

import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;

/**
 * Runs test cases. Prints {@code ok NAME} or {@code bad NAME expected ... got ...} for each, and {@code
 * DONE N ok M bad} at the end. {@code --only NAME,...} and {@code --except NAME,...} select cases by
 * prefix: {@code echo.int} selects all names that start with {@code echo.int.}, and {@code echo} selects
 * more. {@code --peer go} selects the cases that dubbo-go 3.3.0 passes as a provider.
 */
final class CaseRunner {
    /** Maximum length of a printed value. */
    private static final int TOLD = 600;

    /**
     * Cases that dubbo-go fails: it has no overloads, limits frames to 102,400 bytes, converts null of
     * most types to another value, closes the connection for an object of an unknown class, reports a
     * missing method as an ordinary exception, and loses parts of some generic results.
     */
    private static final String GO = "echo.boolean,echo.byte,echo.short,echo.int,echo.long,echo.double,echo.string,"
            + "echo.bytes,echo.date,echo.ints,echo.longs,echo.strings.1,echo.list.1,echo.list.2,echo.map.1,echo.map.2,"
            + "echo.base.2,void,exception,future,async-context,concurrent,attachments,slow,timeout,"
            + "$echo.String,$echo.Integer,generic.string,generic.int,generic.long,generic.double,generic.boolean,"
            + "generic.list,generic.void,generic.future,generic.async";

    private static final String NOT_GO = "echo.string.12,echo.string.13,echo.string.14,echo.bytes.8,echo.bytes.9,"
            + "echo.date.7,echo.ints.3,echo.longs.2,future.refused";

    private final String[] only;
    private final String[] except;
    private int ok;
    private int bad;

    CaseRunner(Flags flags) {
        boolean go = flags.text("peer", "").equals("go");
        only = names(flags.text("only", go ? GO : ""));
        except = names(flags.text("except", go ? NOT_GO : ""));
    }

    /** Expects this result. */
    void answers(String name, Object expected, Callable<?> call) {
        says(name, CanonicalText.of(expected), () -> CanonicalText.of(call.call()));
    }

    /** Expects an exception of exactly this class, whose message contains this text. */
    void throwing(String name, Class<? extends Throwable> type, String message, Callable<?> call) {
        says(name, type.getName() + " with " + message, () -> {
            try {
                return "the answer " + CanonicalText.of(call.call());
            } catch (Throwable thrown) {
                Throwable cause = thrown instanceof ExecutionException ? thrown.getCause() : thrown;
                boolean right = cause.getClass() == type && String.valueOf(cause.getMessage()).contains(message);
                return right ? type.getName() + " with " + message : cause.toString();
            }
        });
    }

    /** Expects this text. */
    void says(String name, String expected, Callable<String> call) {
        if (only.length > 0 && !isOf(name, only) || isOf(name, except)) {
            return;
        }
        String got;
        try {
            got = call.call();
        } catch (Throwable e) {
            e.printStackTrace();
            got = String.valueOf(e);
        }
        if (expected.equals(got)) {
            ok++;
            Application.printLine("ok " + name);
        } else {
            bad++;
            Application.printLine("bad " + name + " expected " + format(expected) + " got " + format(got));
        }
    }

    /** Prints the totals. Returns whether all cases passed. */
    boolean done() {
        Application.printLine("DONE " + ok + " ok " + bad + " bad");
        return bad == 0 && ok > 0;
    }

    private static String[] names(String list) {
        return list.isEmpty() ? new String[0] : list.split(",");
    }

    private static boolean isOf(String name, String[] names) {
        for (String other : names) {
            if (name.equals(other) || name.startsWith(other + ".")) {
                return true;
            }
        }
        return false;
    }

    private static String format(String value) {
        String line = value.replace("\r", "").replace('\n', ' ');
        return line.length() <= TOLD ? line : line.substring(0, TOLD) + "...";
    }
}
