package org.example.peer;

/** The service for performance measurements. Its method returns the argument. */
public interface Echo {
    String text(String x);
}
