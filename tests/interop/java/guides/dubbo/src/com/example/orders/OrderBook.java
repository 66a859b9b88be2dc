package com.example.orders;

import com.example.api.Order;
import com.example.api.OrderService;
import com.example.api.OrderStatus;
import com.example.api.SoldOutException;
import java.util.ArrayList;
import java.util.List;
import org.apache.dubbo.config.annotation.DubboService;

/** The provider that docs/sdk/call-java.md calls. */
@DubboService
public class OrderBook implements OrderService {
    private static final int IN_STOCK = 5;

    private final List<Order> orders = new ArrayList<>();

    public synchronized Order place(String item, int count) throws SoldOutException {
        if (count > IN_STOCK) {
            throw new SoldOutException("not enough " + item, IN_STOCK);
        }
        Order order = new Order();
        order.id = orders.size() + 1;
        order.itemName = item;
        order.status = OrderStatus.OPEN;
        orders.add(order);
        return order;
    }

    public synchronized Order find(long id) {
        return orders.stream().filter(order -> order.id == id).findFirst().orElse(null);
    }

    public synchronized List<Order> find(String item) {
        List<Order> found = new ArrayList<>(orders);
        found.removeIf(order -> !order.itemName.equals(item));
        return found;
    }
}
