package org.orana.interop;

import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClient;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Spring Cloud Zookeeper has a supplier of its own, which ignores {@code spring.cloud.loadbalancer.configurations}. */
@ConditionalOnProperty("shop.weighted")
@Configuration
@LoadBalancerClient(name = "shop", configuration = WeightedInstances.class)
public class WeightedShop {}

class WeightedInstances {
    @Bean
    ServiceInstanceListSupplier instances(ConfigurableApplicationContext context) {
        return ServiceInstanceListSupplier.builder()
                .withBlockingDiscoveryClient()
                .withCaching()
                .withWeighted()
                .build(context);
    }
}
