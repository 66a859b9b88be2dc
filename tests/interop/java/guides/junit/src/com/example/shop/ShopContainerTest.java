package com.example.shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.SpringBootTest.WebEnvironment;
import org.springframework.boot.test.web.client.TestRestTemplate;

/** The test of the page, with the container in place of the process. */
@SpringBootTest(webEnvironment = WebEnvironment.RANDOM_PORT, properties = "spring.cloud.nacos.discovery.ip=127.0.0.1")
class ShopContainerTest {
    @BeforeAll
    static void startOrana() throws Exception {
        OranaContainer.start();
    }

    @Test
    void readsItsConfigAndFindsItself(@Autowired TestRestTemplate http) {
        assertEquals("Hello\n", http.getForObject("/relay", String.class));
    }
}
