package org.orana.interop;

/** The service of all providers in the Dubbo scenarios; the same as in dubbo33. */
public interface Greeter {
    /** Returns the provider's port, a space and the name after {@code millis} milliseconds. */
    String greet(String name, int millis);
}
