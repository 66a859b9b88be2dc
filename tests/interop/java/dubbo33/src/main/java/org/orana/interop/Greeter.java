package org.orana.interop;

/** The service of all providers in the Dubbo scenarios. */
public interface Greeter {
    /**
     * Returns the provider's port, a space and the name after {@code millis} milliseconds. The port tells
     * the caller which provider answered.
     */
    String greet(String name, int millis);
}
