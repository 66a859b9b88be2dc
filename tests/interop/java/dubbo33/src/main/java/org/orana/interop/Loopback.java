package org.orana.interop;

import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.UnknownHostException;
import org.apache.dubbo.common.utils.NetUtils;

/** Makes Dubbo advertise the loopback address. */
public final class Loopback {
    private Loopback() {}

    /**
     * Dubbo never advertises a loopback address, regardless of its configuration. The tests must not use
     * another one.
     */
    public static void advertise() throws ReflectiveOperationException, UnknownHostException {
        advertise("127.0.0.1");
    }

    /** Advertises another address, in the private network of a test. */
    public static void advertise(String host) throws ReflectiveOperationException, UnknownHostException {
        InetAddress address = InetAddress.getByName(host);
        set("LOCAL_ADDRESS", address);
        set("HOST_ADDRESS", address.getHostAddress());
    }

    private static void set(String name, Object value) throws ReflectiveOperationException {
        Field field = NetUtils.class.getDeclaredField(name);
        field.setAccessible(true);
        field.set(null, value);
    }
}
