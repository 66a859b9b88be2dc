package org.example.traces;

/** The service at each step of a trace. */
public interface Stock {
    String find(String item);
}
