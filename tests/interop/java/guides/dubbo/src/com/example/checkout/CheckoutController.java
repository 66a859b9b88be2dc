package com.example.checkout;

import com.example.api.Order;
import com.example.api.OrderService;
import com.example.api.SoldOutException;
import org.apache.dubbo.config.annotation.DubboReference;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

@RestController
public class CheckoutController {
    @DubboReference
    private OrderService orders;

    @PostMapping("/tea/{count}")
    public String buy(@PathVariable("count") int count) {
        try {
            Order order = orders.place("tea", count);
            return "order " + order.id + " is " + order.status + "\n";
        } catch (SoldOutException soldOut) {
            return "only " + soldOut.left + " left\n";
        }
    }
}
