package org.orana.interop.simple;

import java.lang.reflect.Field;
import java.net.InetAddress;

/**
 * Makes Dubbo advertise the loopback address, which it never does by itself, regardless of its
 * configuration.
 */
final class Loopback {
    private Loopback() {}

    /** {@code utils} is the class {@code NetUtils} of the Dubbo version. */
    static void advertise(Class<?> utils) throws ReflectiveOperationException, java.io.IOException {
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        for (Field field : utils.getDeclaredFields()) {
            if (field.getName().equals("LOCAL_ADDRESS")) {
                field.setAccessible(true);
                field.set(null, loopback);
            }
            if (field.getName().equals("HOST_ADDRESS")) {
                field.setAccessible(true);
                field.set(null, loopback.getHostAddress());
            }
        }
    }
}
