package com.example.shop;

import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.utility.MountableFile;

final class OranaContainer {
    private static final GenericContainer<?> ORANA = new GenericContainer<>("orana")
        .withEnv("MODE", "standalone")
        .withEnv("ORANA_LOAD_CONFIGS", "/configs")
        .withCopyToContainer(MountableFile.forHostPath("src/test/resources/nacos"), "/configs")
        .withExposedPorts(8848)
        .waitingFor(Wait.forHttp("/nacos/v1/console/health/readiness"));

    /** Starts one container for all tests of this JVM. */
    static synchronized void start() {
        ORANA.start();
        System.setProperty("nacos.server.grpc.port.offset", "0");
        System.setProperty("spring.cloud.nacos.server-addr", ORANA.getHost() + ":" + ORANA.getMappedPort(8848));
    }
}
