package org.orana.interop;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.annotation.DubboService;
import org.apache.dubbo.config.spring.context.annotation.EnableDubbo;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;

/**
 * A Dubbo provider that divides by the setting {@code pool.size}, or its consumer. Its health never reports a failed call.
 * Each argument is a Spring property, as {@code KEY=VALUE}:
 *
 * <pre>
 *   role=provider|consumer
 *   start.time=DURATION    how long the calls of a provider fail after it has registered
 *   failure.file=PATH      the percentage of the calls that fail
 * </pre>
 *
 * It prints {@code READY} when it has registered or subscribed, and exits at the end of its input. The consumer makes 40 calls a second. For
 * each line of input, it prints {@code CALLS ok=N failed=N SIZE=N…} for the calls since the previous line.
 */
@EnableDubbo
@SpringBootApplication
public class Divider {
    private static volatile boolean hasStarted;

    public interface Pool {
        int size();
    }

    @DubboService
    @ConditionalOnProperty(name = "role", havingValue = "provider")
    public static class DividingPool implements Pool {
        private final Environment settings;

        DividingPool(Environment settings) {
            this.settings = settings;
        }

        @Override
        public int size() {
            if (!hasStarted) {
                throw new IllegalStateException("still starting");
            }
            if (ThreadLocalRandom.current().nextInt(100) < failingPercent(settings.getProperty("failure.file"))) {
                throw new IllegalStateException("the database has failed");
            }
            int size = settings.getRequiredProperty("pool.size", Integer.class);
            return size * size / size;
        }
    }

    @Bean
    @ConditionalOnProperty(name = "role", havingValue = "provider")
    ApplicationRunner warmUp(@Value("${start.time}") Duration time) {
        return arguments -> {
            hasStarted = time.isZero();
            System.out.println("READY");
            Thread.sleep(time.toMillis());
            hasStarted = true;
        };
    }

    private static int failingPercent(String file) {
        try {
            return Integer.parseInt(Files.readString(Path.of(file)));
        } catch (IOException | NumberFormatException absent) {
            return 0;
        }
    }

    private static final Map<Integer, Integer> answers = new TreeMap<>();
    private static int failures;

    private static void call(Pool pool) {
        Integer size = null;
        try {
            size = pool.size();
        } catch (RuntimeException failure) {
            // It is counted below.
        }
        synchronized (answers) {
            if (size == null) {
                failures++;
            } else {
                answers.merge(size, 1, Integer::sum);
            }
        }
    }

    private static void printCalls() {
        synchronized (answers) {
            int ok = answers.values().stream().mapToInt(Integer::intValue).sum();
            StringBuilder line = new StringBuilder("CALLS ok=" + ok + " failed=" + failures);
            answers.forEach((size, count) -> line.append(" " + size + "=" + count));
            System.out.println(line);
            answers.clear();
            failures = 0;
        }
    }

    private static void startCalling() {
        ReferenceConfig<Pool> reference = new ReferenceConfig<>();
        reference.setInterface(Pool.class);
        reference.setRetries(0);
        reference.setTimeout(10_000);
        reference.setLoadbalance("roundrobin");
        Pool pool = reference.get();
        Executors.newSingleThreadScheduledExecutor().scheduleAtFixedRate(() -> call(pool), 0, 25, TimeUnit.MILLISECONDS);
    }

    public static void main(String[] words) throws IOException {
        for (String word : words) {
            String[] pair = word.split("=", 2);
            System.setProperty(pair[0], pair[1]);
        }
        try {
            SpringApplication.run(Divider.class);
            if (System.getProperty("role").equals("consumer")) {
                startCalling();
                System.out.println("READY");
            }
        } catch (RuntimeException failure) {
            // Threads of the clients would keep the process alive.
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            printCalls();
        }
        System.exit(0);
    }
}
