package org.orana.interop;

import com.sun.net.httpserver.HttpServer;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.cloud.netflix.eureka.EurekaServiceInstance;
import org.springframework.web.client.RestTemplate;

/**
 * A Spring Cloud application. For each line with an application name, it prints a
 * line <code>INSTANCE host port status metadata</code> per instance, and <code>END count</code>.
 * <code>CALL application count</code> sends requests through the load balancer and prints <code>CALLED successes</code>.
 * With <code>--serve=true</code> it answers such requests.
 */
@SpringBootApplication
public class EurekaApplication {
    public static void main(String[] arguments) throws Exception {
        var context = SpringApplication.run(EurekaApplication.class, arguments);
        var client = context.getBean(DiscoveryClient.class);
        if (context.getEnvironment().containsProperty("serve")) {
            serve(context.getEnvironment().getProperty("server.port", Integer.class));
        }
        System.out.println("READY");
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String name = lines.readLine(); name != null; name = lines.readLine()) {
            if (name.startsWith("CALL ")) {
                String[] words = name.split(" ");
                call(context.getBean(LoadBalancerClient.class), words[1], Integer.parseInt(words[2]));
                continue;
            }
            var instances = client.getInstances(name);
            for (ServiceInstance instance : instances) {
                var status = ((EurekaServiceInstance) instance).getInstanceInfo().getStatus();
                Map<String, String> metadata = new TreeMap<>(instance.getMetadata());
                System.out.println(
                        "INSTANCE " + instance.getHost() + " " + instance.getPort() + " " + status + " " + metadata);
            }
            System.out.println("END " + instances.size());
        }
        context.close();
        System.exit(0);
    }

    private static void serve(int port) throws Exception {
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(204, -1);
            exchange.close();
        });
        server.start();
    }

    /** The first failure ends the program. */
    private static void call(LoadBalancerClient balancer, String application, int count) {
        var http = new RestTemplate();
        for (int call = 0; call < count; call++) {
            http.getForEntity(balancer.choose(application).getUri() + "/", Void.class);
        }
        System.out.println("CALLED " + count);
    }
}
