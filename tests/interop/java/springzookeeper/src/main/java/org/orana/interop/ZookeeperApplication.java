package org.orana.interop;

import java.util.Scanner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.zookeeper.serviceregistry.ZookeeperRegistration;
import org.springframework.cloud.zookeeper.serviceregistry.ZookeeperServiceRegistry;
import org.springframework.context.ApplicationContext;

/**
 * A web application with the discovery and the configuration of Spring Cloud Zookeeper. Each command is answered with
 * <code>OK result</code>:
 *
 * <ul>
 *   <li><code>FIND service</code>: the sorted list of <code>URI zone</code>, or <code>unreadable</code>
 *   <li><code>PROPERTY name</code>: the value
 *   <li><code>STATUS status</code>: sets its own status, as the actuator <code>serviceregistry</code> does
 * </ul>
 */
@SpringBootApplication
public class ZookeeperApplication {
    public static void main(String[] arguments) {
        var context = SpringApplication.run(ZookeeperApplication.class, arguments);
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            System.out.println("OK " + run(context, input.next(), input.next()));
        }
        context.close();
        System.exit(0);
    }

    private static Object run(ApplicationContext context, String command, String operand) {
        switch (command) {
            case "FIND" -> {
                return find(context.getBean(DiscoveryClient.class), operand);
            }
            case "PROPERTY" -> {
                return context.getEnvironment().getProperty(operand);
            }
            case "STATUS" -> {
                var registration = context.getBean(ZookeeperRegistration.class);
                context.getBean(ZookeeperServiceRegistry.class).setStatus(registration, operand);
                return "";
            }
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
    }

    private static Object find(DiscoveryClient client, String service) {
        try {
            var instances = client.getInstances(service).stream();
            return instances.map(one -> one.getUri() + " " + one.getMetadata().get("zone")).sorted().toList();
        } catch (RuntimeException failure) {
            failure.printStackTrace();
            return "unreadable";
        }
    }
}
