package com.example.api;

import java.io.Serializable;

public class Order implements Serializable {
    public long id;
    public String itemName;
    public OrderStatus status;
    public String note;
}
