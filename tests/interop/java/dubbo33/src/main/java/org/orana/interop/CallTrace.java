package org.orana.interop;

import java.lang.reflect.Field;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.rpc.cluster.ClusterInvoker;

/** Prints {@code CALL MILLIS [PORT,...] TARGET [ERROR]} for each call: the listed providers, and the one that was chosen. */
final class CallTrace {
    /** Only the message of a failed call names its provider. */
    private static final Pattern TRIED_PORT = Pattern.compile("of the providers \\[[^\\]]*:(\\d+)\\]");

    private final ClusterInvoker<?> cluster;

    CallTrace(ReferenceConfig<?> reference) throws ReflectiveOperationException {
        // Dubbo 2.7 has no public getter.
        Field invoker = ReferenceConfig.class.getDeclaredField("invoker");
        invoker.setAccessible(true);
        cluster = (ClusterInvoker<?>) invoker.get(reference);
    }

    /** The call returns the port of its provider. */
    String print(Supplier<String> call) {
        String listed = cluster.getDirectory().getAllInvokers().stream()
                .map(provider -> String.valueOf(provider.getUrl().getPort()))
                .collect(Collectors.joining(",", "[", "]"));
        String start = "CALL " + System.currentTimeMillis() + " " + listed + " ";
        try {
            String port = call.get();
            DubboApplication.printLine(start + port);
            return port;
        } catch (RuntimeException e) {
            String message = String.valueOf(e.getMessage()).replace('\n', ' ');
            Matcher tried = TRIED_PORT.matcher(message);
            DubboApplication.printLine(start + (tried.find() ? tried.group(1) : "-") + " " + message);
            throw e;
        }
    }
}
