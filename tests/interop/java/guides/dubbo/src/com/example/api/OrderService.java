package com.example.api;

import java.util.List;

public interface OrderService {
    Order place(String item, int count) throws SoldOutException;

    Order find(long id);

    List<Order> find(String item);
}
