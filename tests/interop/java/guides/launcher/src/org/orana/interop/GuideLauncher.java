package org.orana.interop;

import java.io.OutputStream;
import java.lang.reflect.Field;
import java.net.InetAddress;
import java.util.Arrays;

/**
 * Runs an application of the manual as a peer: it prints <code>READY</code>, and ends with its standard input. The first
 * argument is the main class. The others are those of the application.
 */
public final class GuideLauncher {
    private GuideLauncher() {}

    public static void main(String[] arguments) throws Exception {
        advertiseLoopback();
        Object own = Arrays.copyOfRange(arguments, 1, arguments.length);
        try {
            Class.forName(arguments[0]).getMethod("main", String[].class).invoke(null, own);
        } catch (ReflectiveOperationException failure) {
            // Threads of the clients would keep the process alive.
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        System.out.println("READY");
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    /** No setting makes Dubbo advertise a loopback address. */
    private static void advertiseLoopback() throws ReflectiveOperationException {
        Class<?> addresses;
        try {
            addresses = Class.forName("org.apache.dubbo.common.utils.NetUtils");
        } catch (ClassNotFoundException withoutDubbo) {
            return;
        }
        set(addresses.getDeclaredField("LOCAL_ADDRESS"), InetAddress.getLoopbackAddress());
        set(addresses.getDeclaredField("HOST_ADDRESS"), "127.0.0.1");
    }

    private static void set(Field field, Object value) throws IllegalAccessException {
        field.setAccessible(true);
        field.set(null, value);
    }
}
