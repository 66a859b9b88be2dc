package org.orana.interop;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.context.annotation.Bean;
import org.springframework.stereotype.Component;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/**
 * A provider for the consumers of {@code SpringCalls}. Its calls fail until its startup runner has finished, and while
 * {@code pool.size} is 0 or not a number. Each argument is a Spring property, as {@code KEY=VALUE}:
 *
 * <pre>
 *   start.time=DURATION    how long the runner takes
 *   outage.file=PATH       while this file exists, a dependency is down
 *   failure.file=PATH      the percentage of the calls that fail, which health does not report
 * </pre>
 *
 * It prints {@code READY} when the runner starts, and exits at the end of its input.
 */
@SpringBootApplication
public class SlowStarter {
    private static volatile boolean hasStarted;

    @Component
    @RefreshScope
    static class Pool {
        @Value("${pool.size}")
        private int size;

        public int size() {
            return size;
        }
    }

    @RestController
    static class Shop {
        private final Pool pool;
        private final Path failureFile;

        Shop(Pool pool, @Value("${failure.file}") String failureFile) {
            this.failureFile = Path.of(failureFile);
            this.pool = pool;
        }

        /** Answers with the pool size, so that the consumer counts the calls by config version. */
        @GetMapping("/port")
        public String answer() throws IOException {
            if (!hasStarted) {
                throw new IllegalStateException("still starting");
            }
            if (ThreadLocalRandom.current().nextInt(100) < Integer.parseInt("0" + Files.readString(failureFile))) {
                throw new IllegalStateException("the database has failed");
            }
            int size = pool.size();
            return String.valueOf(size * size / size);
        }
    }

    @Bean
    ApplicationRunner warmUp(@Value("${start.time}") Duration time) {
        return arguments -> {
            System.out.println("READY");
            Thread.sleep(time.toMillis());
            hasStarted = true;
        };
    }

    @Bean
    HealthIndicator database(@Value("${outage.file}") String file) {
        return () -> (Files.exists(Path.of(file)) ? Health.down() : Health.up()).build();
    }

    public static void main(String[] words) throws IOException {
        for (String word : words) {
            String[] pair = word.split("=", 2);
            System.setProperty(pair[0], pair[1]);
        }
        try {
            SpringApplication.run(SlowStarter.class);
        } catch (RuntimeException failure) {
            // Threads of the clients would keep the process alive.
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        System.in.readAllBytes();
        System.exit(0);
    }
}
