package org.orana.interop;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;

/**
 * An application of Spring Cloud Zookeeper. For each line with the name of a service, it prints <code>FOUND</code> and
 * the sorted list of <code>URI zone</code>.
 */
@SpringBootApplication
public class ZookeeperApplication {
    public static void main(String[] arguments) throws Exception {
        var context = SpringApplication.run(ZookeeperApplication.class, arguments);
        var client = context.getBean(DiscoveryClient.class);
        System.out.println("READY");
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String name = lines.readLine(); name != null; name = lines.readLine()) {
            var instances = client.getInstances(name).stream()
                    .map(instance -> instance.getUri() + " " + instance.getMetadata().get("zone"));
            System.out.println("FOUND " + instances.sorted().toList());
        }
        context.close();
        System.exit(0);
    }
}
