package org.example.peer;

/**
 * Calls {@link Greeter}. Flags: {@code --name TEXT} (default Dubbo), {@code --calls N} (default 1; 0
 * means endless), {@code --rate N} calls per second (default 1). Prints {@code READY} after the first
 * response, then each result or {@code ERROR ...}, and {@code CALLS ok=N failed=N} at the end. The exit
 * code is 0 if all calls succeeded.
 */
public final class GreeterConsumer {
    private static final long PATIENCE_MILLIS = 60_000;

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        Greeter greeter = application.refer(Greeter.class);
        String name = flags.text("name", "Dubbo");
        waitForProvider(greeter, name);
        Application.printLine("READY");

        long calls = flags.number("calls", 1);
        if (calls == 0) {
            // Runs until the end of standard input.
            new Thread(application::untilTheEnd, "input").start();
        }
        long nanos = 1_000_000_000L / flags.number("rate", 1);
        long start = System.nanoTime();
        long failed = 0;
        for (long call = 0; calls == 0 || call < calls; call++) {
            // The rate does not depend on the duration of calls.
            long early = start + call * nanos - System.nanoTime();
            if (early > 0) {
                Thread.sleep(early / 1_000_000, (int) (early % 1_000_000));
            }
            try {
                Application.printLine(greeter.sayHello(name));
            } catch (RuntimeException e) {
                failed++;
                Application.printLine("ERROR " + String.valueOf(e).replace('\n', ' '));
            }
        }
        Application.printLine("CALLS ok=" + (calls - failed) + " failed=" + failed);
        Application.leave(failed == 0 ? 0 : 1);
    }

    private static void waitForProvider(Greeter greeter, String name) throws InterruptedException {
        long deadline = System.currentTimeMillis() + PATIENCE_MILLIS;
        for (;;) {
            try {
                greeter.sayHello(name);
                return;
            } catch (RuntimeException e) {
                if (System.currentTimeMillis() > deadline) {
                    throw e;
                }
                System.err.println("not yet: " + e.getMessage());
                Thread.sleep(100);
            }
        }
    }
}
