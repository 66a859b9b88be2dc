package com.example.shop;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

@RestController
@RefreshScope
public class ShopController {
    @Value("${shop.greeting}")
    private String greeting;

    @Autowired
    private RestTemplate http;

    @GetMapping("/hello")
    public String hello() {
        return greeting + "\n";
    }

    @GetMapping("/relay")
    public String relay() {
        return http.getForObject("http://shop/hello", String.class);
    }
}
