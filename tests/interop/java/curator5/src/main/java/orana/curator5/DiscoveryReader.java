// Looks up a service with Curator's discovery and without Spring, once for each kind of payload class.
// Arguments: the address of the server and the name of the service.
package orana.curator5;

import java.util.List;
import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;

public final class DiscoveryReader {
    /** The payload of an application. */
    public static final class Details {}

    public static void main(String[] arguments) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], new RetryOneTime(100))) {
            client.start();
            for (Class<?> payload : List.of(Void.class, String.class, Map.class, Details.class)) {
                System.out.println(payload.getSimpleName() + " " + find(client, payload, arguments[1]));
            }
        }
    }

    private static <T> List<String> find(CuratorFramework client, Class<T> payload, String service) throws Exception {
        try (var discovery = ServiceDiscoveryBuilder.builder(payload).client(client).basePath("/services").build()) {
            discovery.start();
            return discovery.queryForInstances(service).stream().map(one -> one.buildUriSpec()).sorted().toList();
        }
    }
}
