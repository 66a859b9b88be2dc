package org.example.peer;

/** The service for performance measurements. Both methods return their argument. */
public interface Echo {
    String text(String x);

    Order order(Order x);
}
