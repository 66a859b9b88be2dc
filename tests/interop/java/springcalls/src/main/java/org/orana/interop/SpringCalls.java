package org.orana.interop;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/**
 * A provider or consumer of Spring Cloud with the command line and the commands of the Dubbo applications. A provider
 * answers with its port, and a consumer calls the application {@code shop} by default. A key with a dot is a property
 * of Spring.
 *
 * <pre>
 *   provider|consumer registry=nacos|eureka|zookeeper://HOST:PORT name=APPLICATION [host=ADDRESS]
 *   provider: port=PORT
 *   consumer: [rate=CALLS_PER_SECOND] [service=APPLICATION] [trace=on] [port=PORT, to be a provider as well]
 * </pre>
 */
@SpringBootApplication
@RestController
public class SpringCalls {
    @Value("${server.port:0}")
    private String port;

    @Bean
    @LoadBalanced
    RestTemplate restTemplate() {
        return new RestTemplate(CallTrace.recordingTargets());
    }

    @GetMapping("/port")
    public String port() {
        return port;
    }

    public static void main(String[] words) {
        try {
            run(words);
        } catch (Exception failure) {
            // Threads of the clients would keep the process alive.
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        System.exit(0);
    }

    private static void run(String[] words) throws IOException, InterruptedException {
        boolean isProvider = words[0].equals("provider");
        Map<String, String> arguments = new HashMap<>();
        for (int i = 1; i < words.length; i++) {
            String[] pair = words[i].split("=", 2);
            arguments.put(pair[0], pair[1]);
        }
        properties(arguments).forEach(System::setProperty);
        ApplicationContext context = SpringApplication.run(SpringCalls.class);

        String service = arguments.getOrDefault("service", "shop");
        CallTrace trace = arguments.containsKey("trace")
                ? new CallTrace(context.getBean(DiscoveryClient.class), service)
                : null;
        SteadyCaller caller = new SteadyCaller(context.getBean(RestTemplate.class), service, trace);
        if (!isProvider) {
            caller.start(Integer.parseInt(arguments.getOrDefault("rate", "50")));
        }
        System.out.println("READY");
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            if (!line.equals("COUNT")) {
                throw new IllegalArgumentException("unknown command " + line);
            }
            System.out.println(caller.count());
        }
    }

    private static Map<String, String> properties(Map<String, String> arguments) {
        URI registry = URI.create(arguments.get("registry"));
        String host = arguments.getOrDefault("host", "127.0.0.1");
        boolean isNacos = registry.getScheme().equals("nacos");
        boolean isEureka = registry.getScheme().equals("eureka");
        Map<String, String> properties = new HashMap<>();
        properties.put("spring.application.name", arguments.get("name"));
        properties.put("spring.cloud.loadbalancer.retry.enabled", "false");
        properties.put("spring.cloud.nacos.discovery.enabled", String.valueOf(isNacos));
        properties.put("spring.cloud.nacos.server-addr", registry.getAuthority());
        properties.put("spring.cloud.nacos.discovery.ip", host);
        properties.put("eureka.client.enabled", String.valueOf(isEureka));
        properties.put("eureka.client.service-url.defaultZone", "http://" + registry.getAuthority() + "/eureka/");
        properties.put("eureka.instance.ip-address", host);
        properties.put("eureka.instance.prefer-ip-address", "true");
        properties.put("spring.cloud.zookeeper.enabled", String.valueOf(!isNacos && !isEureka));
        properties.put("spring.cloud.zookeeper.connect-string", registry.getAuthority());
        properties.put("spring.cloud.zookeeper.discovery.instance-host", host);
        if (arguments.containsKey("port")) {
            properties.put("server.address", host);
            properties.put("server.port", arguments.get("port"));
        } else {
            properties.put("spring.main.web-application-type", "none");
            properties.put("eureka.client.register-with-eureka", "false");
        }
        arguments.forEach((key, value) -> {
            if (key.contains(".")) {
                properties.put(key, value);
            }
        });
        return properties;
    }
}
