package org.orana.interop;

import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.service.GenericService;

/**
 * A provider or consumer of an interface with any name, for Dubbo 2.7 and 3.3. It prints {@code READY} when it has
 * started, and ends with its standard input. A consumer makes one call per second, and prints {@code OK} or
 * {@code ERROR ...} for each. A key that starts with {@code dubbo.} is a property of Dubbo.
 *
 * <pre>
 *   provider|consumer registry=URL name=APPLICATION host=ADDRESS service=INTERFACE [version=VERSION]
 *       [mode=interface|instance|all] [centers=on|off]
 *   provider: port=PORT [protocol=NAME] [tag=TAG]
 * </pre>
 */
public final class GenericApplication {
    private GenericApplication() {}

    public static void main(String[] args) throws IOException {
        try {
            start(new Arguments(args));
        } catch (Exception failure) {
            // Dubbo's threads would keep the process alive.
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        DubboApplication.printLine("READY");
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    private static void start(Arguments arguments) throws Exception {
        Loopback.advertise(arguments.text("host"));
        // Only used by Dubbo 3.
        System.setProperty("dubbo.application.register-mode", arguments.text("mode", "interface"));
        ApplicationConfig application = new ApplicationConfig(arguments.text("name"));
        application.setQosEnable(false);
        RegistryConfig registry = new RegistryConfig(arguments.text("registry"));
        registry.setUseAsConfigCenter(arguments.on("centers", true));
        registry.setUseAsMetadataCenter(arguments.on("centers", true));
        registry.setTimeout(30_000);
        DubboBootstrap bootstrap = DubboBootstrap.getInstance().application(application).registry(registry);
        if (arguments.role.equals("provider")) {
            provide(bootstrap, arguments);
        } else {
            consume(bootstrap, arguments);
        }
    }

    private static void provide(DubboBootstrap bootstrap, Arguments arguments) {
        ProtocolConfig protocol = new ProtocolConfig(arguments.text("protocol", "dubbo"), arguments.number("port", 0));
        protocol.setHost(arguments.text("host"));
        ServiceConfig<GenericService> service = new ServiceConfig<>();
        service.setInterface(arguments.text("service"));
        service.setGeneric("true");
        service.setVersion(arguments.text("version", null));
        service.setTag(arguments.text("tag", null));
        service.setRef((method, types, values) -> "done");
        bootstrap.protocol(protocol).service(service).start();
    }

    private static void consume(DubboBootstrap bootstrap, Arguments arguments) {
        ReferenceConfig<GenericService> reference = new ReferenceConfig<>();
        reference.setInterface(arguments.text("service"));
        reference.setGeneric("true");
        reference.setVersion(arguments.text("version", null));
        reference.setCheck(false);
        reference.setRetries(0);
        reference.setTimeout(5_000);
        bootstrap.reference(reference).start();
        GenericService service = reference.get();
        Executors.newSingleThreadScheduledExecutor()
                .scheduleWithFixedDelay(() -> call(service), 0, 1, TimeUnit.SECONDS);
    }

    private static void call(GenericService service) {
        try {
            service.$invoke("query", new String[0], new Object[0]);
            DubboApplication.printLine("OK");
        } catch (RuntimeException failure) {
            DubboApplication.printLine("ERROR " + String.valueOf(failure).replace('\n', ' '));
        }
    }
}
