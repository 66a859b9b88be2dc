package org.example.peer;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.rpc.service.EchoService;
import org.apache.dubbo.rpc.service.GenericService;

/**
 * Calls the methods that every provider has, on {@link Greeter} at each of the URLs in {@code --addresses
 * URL,URL}. Prints {@code URL CASE ok} or {@code URL CASE refused ...} for each call, and ends.
 */
public final class BuiltInCalls {
    private static final String[] TEXT = {"java.lang.String"};

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        application.begin();
        for (String address : flags.text("addresses").split(",")) {
            Greeter typed = BuiltInCalls.<Greeter>reference(application, address).get();
            ReferenceConfig<GenericService> config = reference(application, address);
            config.setGeneric("true");
            callAll(address, typed, config.get());
        }
        Application.leave(0);
    }

    private static <T> ReferenceConfig<T> reference(Application application, String address) {
        ReferenceConfig<T> config = application.reference(Greeter.class);
        config.setUrl(address);
        config.setProtocol(address.substring(0, address.indexOf(':')));
        return config;
    }

    private static void callAll(String address, Greeter typed, GenericService generic) {
        Object[] values = {
            "ok", null, 7, 1L << 40, 0.5, true, new byte[] {1, 2},
            new ArrayList<>(Arrays.asList("a", 1)), new HashMap<>(Collections.singletonMap("k", "v")), Colour.values()[0],
        };
        for (Object value : values) {
            String name = value == null ? "null" : value.getClass().getSimpleName();
            report(address, "$echo." + name, value, () -> ((EchoService) typed).$echo(value));
        }
        // A generic reference is an EchoService, too, but fails by itself when it gets the response.
        String[] object = {"java.lang.Object"};
        report(address, "generic.$echo", "ok", () -> generic.$invoke("$echo", object, new Object[] {"ok"}));
        Object[] name = {"Ada"};
        report(address, "sayHello", "Hello Ada", () -> typed.sayHello("Ada"));
        report(address, "$invoke", "Hello Ada", () -> generic.$invoke("sayHello", TEXT, name));
        report(address, "$invoke.untyped", "Hello Ada", () -> generic.$invoke("sayHello", null, name));
        report(address, "$invokeAsync", "Hello Ada", () -> generic.$invokeAsync("sayHello", TEXT, name).get());
    }

    private static void report(String address, String name, Object expected, Callable<Object> call) {
        String outcome;
        try {
            Object result = call.call();
            outcome = Objects.deepEquals(result, expected) ? "ok" : "wrong " + result;
        } catch (Exception e) {
            outcome = "refused " + String.valueOf(e).replace('\n', ' ');
        }
        Application.printLine(address + " " + name + " " + outcome);
    }
}
