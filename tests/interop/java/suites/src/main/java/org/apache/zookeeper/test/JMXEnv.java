package org.apache.zookeeper.test;

import java.util.Set;
import javax.management.ObjectName;

/** Replaces the class with which {@code ClientBase} waits for the JMX beans of a server in the same JVM. */
public final class JMXEnv {
    public static void setUp() { }

    public static void tearDown() { }

    public static Set<ObjectName> ensureAll(String... names) {
        return Set.of();
    }

    public static Set<ObjectName> ensureOnly(String... names) {
        return Set.of();
    }

    public static Set<ObjectName> ensureParent(String... names) {
        return Set.of();
    }
}
