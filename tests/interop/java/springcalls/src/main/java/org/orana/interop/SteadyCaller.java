package org.orana.interop;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.springframework.web.client.RestTemplate;

/** Calls an application at a constant rate, and counts the answers by the port of their provider. */
final class SteadyCaller {
    private static final int MAX_PRINTED_ERRORS = 20;

    private final RestTemplate http;
    private final String url;
    /** Null unless each call is to be printed. */
    private final CallTrace trace;
    private final Map<String, Integer> answers = new TreeMap<>();
    private int ok;
    private int failed;

    SteadyCaller(RestTemplate http, String service, CallTrace trace) {
        this.http = http;
        this.url = "http://" + service + "/port";
        this.trace = trace;
    }

    /** Returns after the first answer. */
    void start(int callsPerSecond) throws InterruptedException {
        for (;;) {
            try {
                http.getForObject(url, String.class);
                break;
            } catch (RuntimeException e) {
                System.err.println("not yet: " + e.getMessage());
                Thread.sleep(500);
            }
        }
        Executors.newSingleThreadScheduledExecutor()
                .scheduleAtFixedRate(this::call, 0, 1_000_000L / callsPerSecond, TimeUnit.MICROSECONDS);
    }

    /** The line {@code CALLS ok=N failed=N PORT=N ...} for the calls since the previous count. */
    synchronized String count() {
        StringBuilder line = new StringBuilder("CALLS ok=" + ok + " failed=" + failed);
        answers.forEach((port, count) -> line.append(' ').append(port).append('=').append(count));
        ok = 0;
        failed = 0;
        answers.clear();
        return line.toString();
    }

    private void call() {
        Supplier<String> request = () -> http.getForObject(url, String.class);
        try {
            answered(trace == null ? request.get() : trace.print(request));
        } catch (RuntimeException e) {
            failed(e);
        }
    }

    private synchronized void answered(String port) {
        ok++;
        answers.merge(port, 1, Integer::sum);
    }

    private synchronized void failed(RuntimeException e) {
        failed++;
        if (failed <= MAX_PRINTED_ERRORS) {
            System.out.println("ERROR " + String.valueOf(e).replace('\n', ' '));
        }
    }
}
