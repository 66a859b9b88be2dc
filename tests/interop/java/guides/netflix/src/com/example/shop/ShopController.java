package com.example.shop;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

@RestController
public class ShopController {
    @Autowired
    private RestTemplate http;

    @GetMapping("/hello")
    public String hello() {
        return "Hello\n";
    }

    @GetMapping("/relay")
    public String relay() {
        return http.getForObject("http://shop/hello", String.class);
    }
}
