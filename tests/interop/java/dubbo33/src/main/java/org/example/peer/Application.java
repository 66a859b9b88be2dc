package org.example.peer;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.common.Version;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.orana.interop.Loopback;

/**
 * A Dubbo application, configured by its command line. All programs of this package have these flags:
 *
 * <pre>
 *   --application NAME
 *   --registry URL            for example zookeeper://127.0.0.1:2181; N/A for none (default)
 *   --address dubbo://IP:PORT consumers: call this provider, without a registry
 *   --port N                  providers (default 20880)
 *   --threads N               providers: size of the thread pool (default 200, as in Dubbo)
 *   --group G --version V     of the service
 *   --timeout MILLIS          consumers: timeout of a call (default 5000)
 *   --countdown true          consumers: send the remaining time to the provider
 *   --mode interface|instance|all   Dubbo 3: registration mode (default interface)
 *   --protocol dubbo|tri
 *   --dubbo.KEY VALUE         any property of Dubbo
 * </pre>
 *
 * <p>The programs shut down gracefully at the end of standard input. They use only the API that Dubbo 2.7
 * and 3.3 share.
 */
final class Application {
    private final Flags flags;
    private final DubboBootstrap bootstrap = DubboBootstrap.getInstance();

    Application(Flags flags) throws Exception {
        this.flags = flags;
        Loopback.advertise();
        flags.setProperties("dubbo.");
        // Only used by Dubbo 3.
        System.setProperty("dubbo.application.register-mode", flags.text("mode", "interface"));
        ApplicationConfig application = new ApplicationConfig(flags.text("application", "peer"));
        application.setQosEnable(false);
        bootstrap.application(application).registry(registry());
    }

    /** Exports the service. It is registered when this method returns. */
    <T> void offer(Class<T> type, T service) {
        ProtocolConfig protocol = new ProtocolConfig(flags.text("protocol", "dubbo"), flags.number("port", 20880));
        protocol.setHost("127.0.0.1");
        if (flags.has("threads")) {
            protocol.setThreads(flags.number("threads", 0));
        }
        ServiceConfig<T> config = new ServiceConfig<>();
        config.setInterface(type);
        config.setRef(service);
        config.setGroup(flags.text("group"));
        config.setVersion(flags.text("version"));
        Map<String, String> parameters = new HashMap<>();
        // Disables warm-up. Otherwise a provider receives few calls in its first ten minutes.
        parameters.put("warmup", "1");
        config.setParameters(parameters);
        bootstrap.protocol(protocol).service(config).start();
    }

    /** A reference to complete. It has no retries, because they hide failures. */
    <T> ReferenceConfig<T> reference(Class<?> type) {
        ReferenceConfig<T> config = new ReferenceConfig<>();
        config.setInterface(type);
        config.setGroup(flags.text("group"));
        config.setVersion(flags.text("version"));
        config.setUrl(flags.text("address"));
        // Providers of other protocols are ignored.
        config.setProtocol(flags.text("protocol", "dubbo"));
        config.setCheck(false);
        config.setRetries(0);
        config.setTimeout(flags.number("timeout", 5_000));
        if (flags.has("countdown")) {
            Map<String, String> parameters = new HashMap<>();
            parameters.put("enable-timeout-countdown", flags.text("countdown"));
            config.setParameters(parameters);
        }
        return config;
    }

    /** Starts Dubbo without a service. */
    void begin() {
        bootstrap.start();
    }

    /** A client of the service. */
    <T> T refer(Class<T> type) {
        begin();
        return this.<T>reference(type).get();
    }

    /**
     * Dubbo 2.7 creates no cluster invoker for a single address, and without one it drops the attachments
     * of responses.
     */
    boolean forgetsAttachments() {
        return flags.has("address") && Version.getVersion().startsWith("2.");
    }

    /** Executes commands until the end of standard input, then shuts down. */
    void obey(CommandHandler commands) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            commands.obey(line.split(" "));
        }
        leave(0);
    }

    /** For programs without commands. */
    void untilTheEnd() {
        try {
            obey(words -> printLine("ERROR unknown command " + words[0]));
        } catch (Exception e) {
            leave(1);
        }
    }

    /** Runs Dubbo's shutdown hook, which unregisters and closes the sessions. */
    static void leave(int status) {
        System.exit(status);
    }

    /** Handles commands, one per line. */
    interface CommandHandler {
        void obey(String[] words) throws Exception;
    }

    /** Prints a line for the test. */
    static void printLine(String line) {
        synchronized (System.out) {
            System.out.println(line);
            System.out.flush();
        }
    }

    private RegistryConfig registry() {
        RegistryConfig registry = new RegistryConfig(flags.text("registry", RegistryConfig.NO_AVAILABLE));
        registry.setTimeout(30_000);
        return registry;
    }
}
