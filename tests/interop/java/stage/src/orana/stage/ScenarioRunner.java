// Runs the scenarios of a peer program and communicates with the test that started it. Independent of
// client libraries.
//
// Output to the test, one line each:
//   SCENARIO <name> ok <milliseconds>
//   SCENARIO <name> failed <reason in one line>
//   SCENARIOS <count>
//   ASK <number> <verb> [argument]          the test answers `<number> <answer>` on standard input
package orana.stage;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;

public final class ScenarioRunner {
    /** A scenario. It throws an exception if it fails. */
    public interface Act {
        void play() throws Exception;
    }

    private record Scenario(String name, Act act) {}

    /** Maximum number of concurrent scenarios. It is low, because the tests share two CPUs. */
    private static final int SIDE_BY_SIDE = 6;

    private final PrintStream out = System.out;
    private final String address;
    private final String subject;
    private final List<Scenario> together = new ArrayList<>();
    private final List<Scenario> alone = new ArrayList<>();
    private final AtomicInteger questions = new AtomicInteger();
    private final Map<Integer, CompletableFuture<String>> unanswered = new ConcurrentHashMap<>();

    /** Arguments: the `host:port` of the server, and its name (`orana`, `zookeeper`, `zookeeper39`). */
    public ScenarioRunner(String[] args) {
        if (args.length != 2) {
            throw new IllegalArgumentException("arguments: HOST:PORT SUBJECT");
        }
        address = args[0];
        subject = args[1];
    }

    public String address() {
        return address;
    }

    /** Whether the server behaves like ZooKeeper 3.9. The tested ZooKeeper is 3.8. */
    public boolean speaksThreeNine() {
        return !subject.equals("zookeeper");
    }

    /** Adds a scenario that uses only its own nodes and can run concurrently. */
    public void together(String name, Act act) {
        together.add(new Scenario(name, act));
    }

    /** Adds a scenario that affects others, such as a server restart. It runs alone, after the others. */
    public void alone(String name, Act act) {
        alone.add(new Scenario(name, act));
    }

    /** Runs all scenarios and exits, even if a client library has left threads. */
    public void run() throws InterruptedException {
        Thread ear = new Thread(this::hearAnswers, "answers");
        ear.setDaemon(true);
        ear.start();
        ExecutorService pool = Executors.newFixedThreadPool(SIDE_BY_SIDE);
        for (Scenario scenario : together) {
            pool.execute(() -> play(scenario));
        }
        pool.shutdown();
        pool.awaitTermination(10, TimeUnit.MINUTES);
        for (Scenario scenario : alone) {
            play(scenario);
        }
        printLine("SCENARIOS " + (together.size() + alone.size()));
        System.exit(0);
    }

    /** Opens a connection path to the server that the scenario can interrupt. */
    public ServerProxy wire() throws Exception {
        return new ServerProxy(this, ask("wire"));
    }

    /** Kills the server like `kill -9`. */
    public void killServer() throws Exception {
        ask("kill");
    }

    /** Starts the server again with the same port and data, and waits until it is ready. */
    public void startServer() throws Exception {
        ask("start");
    }

    String ask(String question) throws Exception {
        int number = questions.incrementAndGet();
        CompletableFuture<String> answer = new CompletableFuture<>();
        unanswered.put(number, answer);
        printLine("ASK " + number + " " + question);
        try {
            return answer.get(60, TimeUnit.SECONDS);
        } catch (TimeoutException e) {
            throw new IOException("no answer from the test to `" + question + "`");
        } catch (ExecutionException e) {
            throw new IOException("request `" + question + "` failed: " + e.getCause().getMessage());
        }
    }

    private void hearAnswers() {
        try (BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                String[] parts = line.split(" ", 2);
                CompletableFuture<String> waiting = unanswered.remove(Integer.parseInt(parts[0]));
                if (waiting != null) {
                    waiting.complete(parts.length > 1 ? parts[1] : "");
                }
            }
        } catch (IOException e) {
            unanswered.values().forEach(waiting -> waiting.completeExceptionally(e));
        }
    }

    private void play(Scenario scenario) {
        long begun = System.nanoTime();
        try {
            scenario.act().play();
            printLine("SCENARIO " + scenario.name() + " ok " + (System.nanoTime() - begun) / 1_000_000);
        } catch (Throwable wrong) {
            printLine("SCENARIO " + scenario.name() + " failed " + inOneLine(wrong));
            wrong.printStackTrace();
        }
    }

    private static String inOneLine(Throwable wrong) {
        StringBuilder line = new StringBuilder(wrong.toString());
        for (StackTraceElement frame : wrong.getStackTrace()) {
            if (frame.getClassName().startsWith("orana.") && !frame.getClassName().startsWith("orana.stage.")) {
                line.append(" at ").append(frame.getFileName()).append(':').append(frame.getLineNumber());
                break;
            }
        }
        return line.toString().replaceAll("\\s+", " ");
    }

    private synchronized void printLine(String line) {
        out.println(line);
        out.flush();
    }
}
