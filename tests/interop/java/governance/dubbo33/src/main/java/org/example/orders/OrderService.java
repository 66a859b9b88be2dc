package org.example.orders;

/** The service in the rules. Each method returns the address of its provider as {@code host:port}. */
public interface OrderService {
    String find(String who);

    String findPage(String who, int page);

    String get(String id);

    String getAll();

    String list();

    /** Takes {@code millis} milliseconds. */
    String save(String order, int millis);
}
