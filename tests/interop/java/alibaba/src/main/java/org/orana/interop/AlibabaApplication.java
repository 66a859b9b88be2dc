package org.orana.interop;

import java.util.Scanner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/**
 * A web application with the discovery and the configuration of Spring Cloud Alibaba. <code>PROPERTY name</code> prints
 * <code>VALUE text</code>; <code>CALL application count</code> prints <code>CALLED successes</code>.
 */
@SpringBootApplication
@RestController
public class AlibabaApplication {
    @GetMapping("/")
    public void answer() {}

    public static void main(String[] arguments) {
        var context = SpringApplication.run(AlibabaApplication.class, arguments);
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            if (input.next().equals("CALL")) {
                call(context.getBean(LoadBalancerClient.class), input.next(), input.nextInt());
            } else {
                System.out.println("VALUE " + context.getEnvironment().getProperty(input.next()));
            }
        }
        System.exit(0);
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
