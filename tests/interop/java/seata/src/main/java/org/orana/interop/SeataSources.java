package org.orana.interop;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Scanner;
import org.apache.seata.config.ConfigurationFactory;
import org.apache.seata.discovery.registry.RegistryFactory;

/**
 * The registry and the configuration source of Seata, used as its coordinator and its clients use them. Each argument
 * is a setting, such as <code>registry.type=nacos</code>. Each command is answered with <code>OK result</code>:
 *
 * <ul>
 *   <li><code>REGISTER port</code>, <code>UNREGISTER port</code>: as a coordinator that starts and stops
 *   <li><code>LOOKUP group</code>: the sorted ports of the coordinators of a transaction group
 *   <li><code>CONFIG key</code>: the value
 * </ul>
 */
public class SeataSources {
    public static void main(String[] arguments) throws Exception {
        for (String argument : arguments) {
            String[] keyAndValue = argument.split("=", 2);
            System.setProperty(keyAndValue[0], keyAndValue[1]);
        }
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            System.out.println("OK " + run(input.next(), input.next()));
        }
        System.exit(0);
    }

    @SuppressWarnings({"deprecation", "unchecked"})
    private static Object run(String command, String operand) throws Exception {
        var registry = RegistryFactory.getInstance();
        switch (command) {
            case "REGISTER" -> registry.register(new InetSocketAddress("127.0.0.1", Integer.parseInt(operand)));
            case "UNREGISTER" -> registry.unregister(new InetSocketAddress("127.0.0.1", Integer.parseInt(operand)));
            case "LOOKUP" -> {
                List<InetSocketAddress> found = registry.lookup(operand);
                return found == null ? List.of() : found.stream().map(InetSocketAddress::getPort).sorted().toList();
            }
            case "CONFIG" -> {
                return ConfigurationFactory.getInstance().getConfig(operand);
            }
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return "";
    }
}
