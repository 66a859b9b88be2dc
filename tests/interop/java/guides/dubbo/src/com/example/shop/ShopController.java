package com.example.shop;

import com.example.api.StockService;
import org.apache.dubbo.config.annotation.DubboReference;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

@RestController
public class ShopController {
    @DubboReference
    private StockService stock;

    @GetMapping("/tea")
    public String tea() {
        return stock.find("tea") + "\n";
    }

    @GetMapping("/report")
    public String report() {
        return stock.report() + "\n";
    }
}
