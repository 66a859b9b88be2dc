package com.example.api;

public enum OrderStatus {
    OPEN,
    IN_DELIVERY
}
