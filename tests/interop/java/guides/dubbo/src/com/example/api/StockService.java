package com.example.api;

public interface StockService {
    String find(String item);

    String report();
}
