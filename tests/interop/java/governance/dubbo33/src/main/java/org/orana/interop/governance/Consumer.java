package org.orana.interop.governance;

import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.RpcException;
import org.example.orders.OrderService;

/**
 * A consumer of {@link OrderService} with a configurable identity. It prints {@code READY}, then answers
 * each line of standard input (a {@link CallRequest}) with {@code ANSWER} and an {@link CallReport}.
 *
 * <pre>
 *   --registry URL       for example zookeeper://127.0.0.1:2181
 *   --application NAME
 *   --host IP            its own address for rules (default 127.0.0.1)
 *   --group G --version V
 *   --param KEY=VALUE    a parameter of its URL; repeatable
 * </pre>
 *
 * <p>It uses the load balancer {@code roundrobin} without retries, so that a few calls reach all
 * providers and failures are visible. It uses only the API that Dubbo 2.7 and 3.3 share.
 */
public final class Consumer {
    private static final int TIMEOUT_MILLIS = 5_000;

    private final OrderService orders;
    private final Map<String, Method> methods = new HashMap<>();

    private Consumer(OrderService orders) {
        this.orders = orders;
        for (Method method : OrderService.class.getMethods()) {
            methods.put(method.getName(), method);
        }
    }

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        // Rules without a matching provider are logged for each call and provider, with a stack trace.
        System.setProperty("org.slf4j.simpleLogger.log.org.apache.dubbo.rpc.cluster", "off");
        AdvertisedHost.is(flags.text("host", "127.0.0.1"));
        // Only used by Dubbo 3.
        System.setProperty("dubbo.application.register-mode", "interface");
        ApplicationConfig application = new ApplicationConfig(flags.text("application", "consumer"));
        application.setQosEnable(false);
        DubboBootstrap bootstrap = DubboBootstrap.getInstance();
        bootstrap.application(application).registry(registry(flags)).start();
        Consumer consumer = new Consumer(reference(flags).get());
        printLine("READY");
        Gson gson = new Gson();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            printLine("ANSWER " + gson.toJson(consumer.answer(gson.fromJson(line, CallRequest.class))));
        }
        // Runs Dubbo's shutdown hook, which unregisters and closes the sessions.
        System.exit(0);
    }

    private static RegistryConfig registry(Flags flags) {
        RegistryConfig registry = new RegistryConfig(flags.text("registry"));
        registry.setTimeout(30_000);
        // Otherwise Dubbo 3 delays lists by up to 5 s.
        registry.setParameters(new HashMap<>(Collections.singletonMap("delay-notification", "0")));
        return registry;
    }

    private static ReferenceConfig<OrderService> reference(Flags flags) {
        ReferenceConfig<OrderService> reference = new ReferenceConfig<>();
        reference.setInterface(OrderService.class);
        reference.setGroup(flags.text("group"));
        reference.setVersion(flags.text("version"));
        reference.setProtocol("dubbo");
        reference.setCheck(false);
        reference.setRetries(0);
        reference.setLoadbalance("roundrobin");
        reference.setTimeout(TIMEOUT_MILLIS);
        reference.setParameters(new HashMap<>(flags.parameters()));
        return reference;
    }

    private CallReport answer(CallRequest question) throws IllegalAccessException {
        Method method = methods.get(question.method);
        if (method == null) {
            throw new IllegalArgumentException("no method `" + question.method + "`");
        }
        Object[] arguments = question.arguments.stream()
                .map(argument -> argument instanceof Number ? (Object) ((Number) argument).intValue() : argument)
                .toArray();
        CallReport answer = new CallReport(question.id);
        for (int i = 0; i < question.calls; i++) {
            // Dubbo clears the attachments after each call.
            question.attachments.forEach((key, value) -> RpcContext.getContext().setAttachment(key, value));
            try {
                Object provider = method.invoke(orders, arguments);
                if (provider == null) {
                    answer.nulls++;
                } else {
                    answer.reached.add((String) provider);
                }
            } catch (InvocationTargetException e) {
                Throwable cause = e.getCause();
                int code = cause instanceof RpcException ? ((RpcException) cause).getCode() : -1;
                answer.errors.merge(code, 1, Integer::sum);
                if (answer.failure == null) {
                    answer.failure = String.valueOf(cause);
                }
            }
        }
        return answer;
    }

    private static void printLine(String line) {
        System.out.println(line);
        System.out.flush();
    }
}
