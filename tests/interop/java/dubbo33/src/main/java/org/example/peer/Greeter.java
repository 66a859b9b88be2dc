package org.example.peer;

/** A minimal service. The examples of the Rust SDK provide and call it too. */
public interface Greeter {
    /** Returns {@code "Hello "} and the name. */
    String sayHello(String name);
}
