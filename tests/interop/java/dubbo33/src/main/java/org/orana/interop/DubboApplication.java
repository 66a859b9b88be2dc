package org.orana.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.common.extension.ExtensionLoader;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.SslConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.RegistryFactory;
import org.apache.dubbo.rpc.model.ApplicationModel;
import org.apache.dubbo.rpc.model.ProviderModel;

/**
 * A Dubbo provider or consumer that a test controls through standard input and output. It uses only the
 * API that Dubbo 2.7 and 3.3 share, so both versions run the same source. Settings that a version does
 * not know have no effect.
 *
 * <pre>
 *   registry=HOST:PORT|URL[|URL] name=APPLICATION [mode=interface|instance|all] [session=MILLIS]
 * [centers=on|off]
 *       [retry=MILLIS] [host=ADDRESS] [metadata=local|remote] [ssl-ca=FILE]
 *   provider: port=PORT [region=NAME]
 *   consumer: [rate=CALLS_PER_SECOND] [timeout=MILLIS] [trace=on]
 * </pre>
 */
public final class DubboApplication {
    public static void main(String[] args) throws Exception {
        Arguments arguments = new Arguments(args);
        Loopback.advertise(arguments.text("host", "127.0.0.1"));
        // Only used by Dubbo 3.
        System.setProperty("dubbo.application.register-mode", arguments.text("mode", "interface"));

        ApplicationConfig application = new ApplicationConfig(arguments.text("name"));
        application.setQosEnable(false);
        if (arguments.has("metadata")) {
            application.setMetadataType(arguments.text("metadata"));
        }
        DubboBootstrap bootstrap = DubboBootstrap.getInstance();
        bootstrap.application(application);
        for (String address : arguments.text("registry").split("\\|")) {
            bootstrap.registry(registry(address, arguments));
        }
        if (arguments.has("ssl-ca")) {
            SslConfig ssl = new SslConfig();
            ssl.setClientTrustCertCollectionPath(arguments.text("ssl-ca"));
            bootstrap.ssl(ssl);
        }

        CommandHandler commanded = arguments.role.equals("provider")
                ? Provider.start(bootstrap, arguments)
                : Consumer.start(bootstrap, arguments);
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            if (words[0].equals("ON") || words[0].equals("OFF")) {
                switchRegistry(words[1], words[0].equals("ON"));
            } else {
                commanded.command(words);
            }
        }
        commanded.end();
        // Runs Dubbo's shutdown hook, which unregisters and closes the sessions.
        System.exit(0);
    }

    /** Registers or unregisters all services in the registries with this scheme, as Dubbo's QoS commands do. */
    private static void switchRegistry(String scheme, boolean isOn) {
        RegistryFactory factory = ExtensionLoader.getExtensionLoader(RegistryFactory.class).getExtension(scheme);
        for (ProviderModel provider : ApplicationModel.allProviderModels()) {
            for (ProviderModel.RegisterStatedURL stated : provider.getStatedUrl()) {
                if (!stated.getRegistryUrl().getProtocol().equals(scheme)) {
                    continue;
                }
                if (isOn) {
                    factory.getRegistry(stated.getRegistryUrl()).register(stated.getProviderUrl());
                } else {
                    factory.getRegistry(stated.getRegistryUrl()).unregister(stated.getProviderUrl());
                }
            }
        }
        printLine("SWITCHED");
    }

    /** Handles commands, one per line. */
    interface CommandHandler {
        void command(String[] words) throws Exception;

        /** Called at the end of standard input. */
        void end() throws Exception;
    }

    /** Prints a line for the test. */
    static void printLine(String line) {
        synchronized (System.out) {
            System.out.println(line);
            System.out.flush();
        }
    }

    private static RegistryConfig registry(String address, Arguments arguments) {
        RegistryConfig registry = new RegistryConfig(address.contains("://") ? address : "zookeeper://" + address);
        boolean centers = arguments.on("centers", true);
        registry.setUseAsConfigCenter(centers);
        registry.setUseAsMetadataCenter(centers);
        registry.setTimeout(30_000);
        Map<String, String> parameters = new HashMap<>();
        if (arguments.has("session")) {
            registry.setSession(arguments.number("session", 0));
            // The name of the setting in Dubbo 2.7.
            parameters.put("zk.session.expire", arguments.text("session"));
        }
        if (arguments.has("retry")) {
            parameters.put("retry.period", arguments.text("retry"));
        }
        registry.setParameters(parameters);
        return registry;
    }
}
