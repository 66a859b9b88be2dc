package org.orana.interop;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/**
 * Calls {@link Greeter} at a constant rate without retries. Prints {@code READY} after the first
 * response, and counts all later calls. {@code COUNT} prints {@code CALLS ok=N failed=N PORT=N ...} since
 * the previous {@code COUNT}. {@code DELAY MILLIS} makes all later calls take that long. Failures are
 * printed as {@code ERROR ...}. With {@code trace=on}, a {@link CallTrace} prints each call.
 */
final class Consumer implements DubboApplication.CommandHandler {
    private static final int CALLERS = 4;
    private static final int MAX_PRINTED_ERRORS = 20;

    private final Greeter greeter;
    /** Null unless each call is to be printed. */
    private final CallTrace trace;
    private final ScheduledExecutorService callers = Executors.newScheduledThreadPool(CALLERS);
    private final Map<String, Integer> answers = new TreeMap<>();
    private int ok;
    private int failed;
    private volatile int delay;

    private Consumer(Greeter greeter, CallTrace trace) {
        this.greeter = greeter;
        this.trace = trace;
    }

    static Consumer start(DubboBootstrap bootstrap, Arguments arguments) throws Exception {
        ReferenceConfig<Greeter> reference = new ReferenceConfig<>();
        reference.setInterface(Greeter.class);
        reference.setCheck(false);
        reference.setRetries(0);
        reference.setTimeout(arguments.number("timeout", 5_000));
        reference.setLoadbalance("roundrobin");
        // Providers of other protocols are ignored.
        reference.setProtocol(arguments.text("protocol", "dubbo"));
        bootstrap.reference(reference).start();
        boolean isTraced = arguments.on("trace", false);
        Consumer consumer = new Consumer(reference.get(), isTraced ? new CallTrace(reference) : null);
        consumer.waitForAnswer();
        DubboApplication.printLine("READY");
        // A single caller keeps the lines of a trace in the order of the calls.
        int callers = isTraced ? 1 : CALLERS;
        long micros = 1_000_000L * callers / arguments.number("rate", 50);
        for (int i = 0; i < callers; i++) {
            consumer.callers.scheduleAtFixedRate(consumer::call, i * micros / callers, micros, TimeUnit.MICROSECONDS);
        }
        return consumer;
    }

    @Override
    public void command(String[] words) {
        switch (words[0]) {
            case "COUNT":
                DubboApplication.printLine(count());
                break;
            case "DELAY":
                delay = Integer.parseInt(words[1]);
                break;
            default:
                throw new IllegalArgumentException("unknown command " + words[0]);
        }
    }

    @Override
    public void end() throws InterruptedException {
        callers.shutdown();
        callers.awaitTermination(5, TimeUnit.SECONDS);
    }

    private void waitForAnswer() throws InterruptedException {
        for (;;) {
            try {
                greeter.greet("first", 0);
                return;
            } catch (RuntimeException e) {
                System.err.println("not yet: " + e.getMessage());
                Thread.sleep(100);
            }
        }
    }

    private void call() {
        Supplier<String> request = () -> greeter.greet("again", delay).split(" ")[0];
        try {
            answered(trace == null ? request.get() : trace.print(request));
        } catch (Throwable e) {
            failed(e);
        }
    }

    private synchronized void answered(String port) {
        ok++;
        answers.merge(port, 1, Integer::sum);
    }

    private synchronized void failed(Throwable e) {
        failed++;
        if (failed <= MAX_PRINTED_ERRORS) {
            DubboApplication.printLine("ERROR " + String.valueOf(e).replace('\n', ' '));
        }
    }

    private synchronized String count() {
        StringBuilder line = new StringBuilder("CALLS ok=" + ok + " failed=" + failed);
        answers.forEach((port, count) -> line.append(' ').append(port).append('=').append(count));
        ok = 0;
        failed = 0;
        answers.clear();
        return line.toString();
    }
}
