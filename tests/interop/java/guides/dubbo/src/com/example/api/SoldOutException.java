package com.example.api;

public class SoldOutException extends Exception {
    public final int left;

    public SoldOutException(String message, int left) {
        super(message);
        this.left = left;
    }
}
