package org.orana.interop;

import com.alibaba.dubbo.common.utils.NetUtils;
import com.alibaba.dubbo.config.ApplicationConfig;
import com.alibaba.dubbo.config.ProtocolConfig;
import com.alibaba.dubbo.config.ReferenceConfig;
import com.alibaba.dubbo.config.RegistryConfig;
import com.alibaba.dubbo.config.ServiceConfig;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * The {@code DubboApplication} of dubbo33 for Dubbo 2.6, with the same commands and output.
 *
 * <pre>
 *   provider|consumer registry=SCHEME://HOST:PORT name=APPLICATION [retry=MILLIS]
 *   provider: port=PORT
 *   consumer: [rate=CALLS_PER_SECOND] [timeout=MILLIS]
 * </pre>
 */
public final class Dubbo26Application {
    private static final int CALLERS = 4;
    private static final int MAX_PRINTED_ERRORS = 20;
    private static final int BEGINNING = 80;

    public static void main(String[] args) throws Exception {
        Map<String, String> arguments = new HashMap<>();
        for (int i = 1; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            arguments.put(pair[0], pair[1]);
            if (pair[0].startsWith("dubbo.")) {
                System.setProperty(pair[0], pair[1]);
            }
        }
        advertiseLoopback();
        Commanded commanded = args[0].equals("provider") ? provide(arguments) : consume(arguments);
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            commanded.command(line.split(" "));
        }
        // Runs Dubbo's shutdown hook.
        System.exit(0);
    }

    /** Handles commands, one per line. */
    private interface Commanded {
        void command(String[] words);
    }

    private static Commanded provide(Map<String, String> arguments) {
        int port = Integer.parseInt(arguments.get("port"));
        ProtocolConfig protocol = new ProtocolConfig("dubbo", port);
        protocol.setHost("127.0.0.1");
        ServiceConfig<Greeter> service = new ServiceConfig<>();
        service.setApplication(application(arguments));
        service.setRegistry(registry(arguments));
        service.setProtocol(protocol);
        service.setInterface(Greeter.class);
        service.setRef((name, millis) -> {
            sleep(millis);
            return port + " " + name;
        });
        Map<String, String> parameters = new HashMap<>();
        // Disables warm-up. Otherwise a provider receives few calls in its first ten minutes.
        parameters.put("warmup", "1");
        service.setParameters(parameters);
        service.export();
        printLine("READY " + port);
        return words -> {
            throw new IllegalArgumentException("a provider knows no commands");
        };
    }

    private static Commanded consume(Map<String, String> arguments) {
        ReferenceConfig<Greeter> reference = new ReferenceConfig<>();
        reference.setApplication(application(arguments));
        reference.setRegistry(registry(arguments));
        reference.setInterface(Greeter.class);
        reference.setCheck(false);
        reference.setRetries(0);
        reference.setTimeout(Integer.parseInt(arguments.getOrDefault("timeout", "5000")));
        reference.setLoadbalance("roundrobin");
        Caller caller = new Caller(reference.get());
        caller.waitForAnswer();
        printLine("READY");
        caller.start(Integer.parseInt(arguments.getOrDefault("rate", "50")));
        return caller;
    }

    private static ApplicationConfig application(Map<String, String> arguments) {
        ApplicationConfig application = new ApplicationConfig(arguments.get("name"));
        application.setQosEnable(false);
        return application;
    }

    private static RegistryConfig registry(Map<String, String> arguments) {
        RegistryConfig registry = new RegistryConfig(arguments.get("registry"));
        if (arguments.containsKey("retry")) {
            Map<String, String> parameters = new HashMap<>();
            parameters.put("retry.period", arguments.get("retry"));
            registry.setParameters(parameters);
        }
        return registry;
    }

    /**
     * Dubbo never advertises a loopback address, regardless of its configuration. The tests must not use
     * another one.
     */
    private static void advertiseLoopback() throws Exception {
        Field field = NetUtils.class.getDeclaredField("LOCAL_ADDRESS");
        field.setAccessible(true);
        field.set(null, InetAddress.getByName("127.0.0.1"));
    }

    private static void sleep(int millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void printLine(String line) {
        synchronized (System.out) {
            System.out.println(line);
            System.out.flush();
        }
    }

    /** Calls at a constant rate and counts the results. */
    private static final class Caller implements Commanded {
        private final Greeter greeter;
        private final ScheduledExecutorService callers = Executors.newScheduledThreadPool(CALLERS);
        private final Map<String, Integer> answers = new TreeMap<>();
        private final Set<String> printedErrors = new HashSet<>();
        private int ok;
        private int failed;
        private volatile int delay;

        private Caller(Greeter greeter) {
            this.greeter = greeter;
        }

        private void waitForAnswer() {
            for (;;) {
                try {
                    greeter.greet("first", 0);
                    return;
                } catch (RuntimeException e) {
                    System.err.println("not yet: " + e.getMessage());
                    sleep(100);
                }
            }
        }

        private void start(int rate) {
            long micros = 1_000_000L * CALLERS / rate;
            for (int i = 0; i < CALLERS; i++) {
                callers.scheduleAtFixedRate(this::call, i * micros / CALLERS, micros, TimeUnit.MICROSECONDS);
            }
        }

        private void call() {
            try {
                answered(greeter.greet("again", delay).split(" ")[0]);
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
            // Prints each kind of error only once.
            String error = String.valueOf(e).replace('\n', ' ');
            String beginning = error.substring(0, Math.min(BEGINNING, error.length()));
            if (printedErrors.size() < MAX_PRINTED_ERRORS && printedErrors.add(beginning)) {
                printLine("ERROR " + error);
            }
        }

        @Override
        public synchronized void command(String[] words) {
            switch (words[0]) {
                case "COUNT":
                    StringBuilder line = new StringBuilder("CALLS ok=" + ok + " failed=" + failed);
                    answers.forEach((port, count) -> line.append(' ').append(port).append('=').append(count));
                    ok = 0;
                    failed = 0;
                    answers.clear();
                    printLine(line.toString());
                    break;
                case "DELAY":
                    delay = Integer.parseInt(words[1]);
                    break;
                default:
                    throw new IllegalArgumentException("unknown command " + words[0]);
            }
        }
    }
}
