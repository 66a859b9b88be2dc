package org.orana.interop;

import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.SimpleClientHttpRequestFactory;

/** Prints {@code CALL MILLIS [PORT,...] TARGET [ERROR]} for each call: the listed providers, and the one that was chosen. */
final class CallTrace {
    private static final ThreadLocal<String> TARGET = new ThreadLocal<>();

    private final DiscoveryClient discovery;
    private final String service;

    CallTrace(DiscoveryClient discovery, String service) {
        this.discovery = discovery;
        this.service = service;
    }

    /** The default request factory, which also notes the choice of the load balancer. An exception does not name it. */
    static ClientHttpRequestFactory recordingTargets() {
        ClientHttpRequestFactory requests = new SimpleClientHttpRequestFactory();
        return (uri, method) -> {
            TARGET.set(String.valueOf(uri.getPort()));
            return requests.createRequest(uri, method);
        };
    }

    String print(Supplier<String> call) {
        String listed = discovery.getInstances(service).stream()
                .map(instance -> String.valueOf(instance.getPort()))
                .collect(Collectors.joining(",", "[", "]"));
        String start = "CALL " + System.currentTimeMillis() + " " + listed + " ";
        TARGET.set("-");
        try {
            String response = call.get();
            System.out.println(start + TARGET.get());
            return response;
        } catch (RuntimeException e) {
            System.out.println(start + TARGET.get() + " " + String.valueOf(e.getMessage()).replace('\n', ' '));
            throw e;
        }
    }
}
