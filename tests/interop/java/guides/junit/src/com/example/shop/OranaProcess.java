package com.example.shop;

import java.io.IOException;
import java.nio.file.Files;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

final class OranaProcess {
    private static Process process;

    /** Starts one server for all tests of this JVM, and stops it when the JVM exits. */
    static synchronized void start() throws IOException {
        if (process != null) {
            return;
        }
        process = new ProcessBuilder("orana", "server", "--dev",
                "--data=" + Files.createTempDirectory("orana"),
                "--load-configs=src/test/resources/nacos",
                "--nacos=127.0.0.1:0", "--http=127.0.0.1:0", "--zookeeper=off", "--eureka=off")
            .redirectErrorStream(true)
            .start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroy));
        var log = process.inputReader();
        var ready = log.lines().peek(System.err::println)
            .map(Pattern.compile("^ready .*nacos=(\\S+)")::matcher)
            .filter(Matcher::find)
            .findFirst()
            .orElseThrow(() -> new IllegalStateException("Orana did not start; see its log"));
        Thread.startVirtualThread(() -> log.lines().forEach(System.err::println));
        System.setProperty("spring.cloud.nacos.server-addr", ready.group(1));
    }
}
