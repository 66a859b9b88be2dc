package org.orana.interop;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;

/**
 * A peer with the Java client of Nacos. A test sends commands, and the program prints the results. The protocol is
 * described in tests/interop/go/nacos/main.go. With the metadata {@code ephemeral=false}, an instance is persistent.
 */
public final class NacosPeer {
    private final NamingService naming;

    private NacosPeer(NamingService naming) {
        this.naming = naming;
    }

    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.put("serverAddr", arguments[0]);
        properties.putAll(pairs(Arrays.asList(arguments).subList(1, arguments.length)));
        NacosPeer peer;
        try {
            peer = new NacosPeer(NacosFactory.createNamingService(properties));
            waitUntilConnected(peer.naming);
        } catch (Exception failure) {
            say("ERROR " + failure);
            System.exit(1);
            return;
        }
        say("READY");
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            List<String> words = Arrays.asList(line.split(" "));
            try {
                peer.execute(words.get(0), words.get(1), words.subList(2, words.size()));
            } catch (Exception failure) {
                say("ERROR " + failure);
            }
        }
        // Threads of the client would go on.
        Runtime.getRuntime().halt(0);
    }

    /** As Dubbo does before it registers. */
    private static void waitUntilConnected(NamingService naming) throws Exception {
        for (int attempt = 0; !"UP".equals(naming.getServerStatus()); attempt++) {
            if (attempt == 100) {
                throw new IllegalStateException("the server is " + naming.getServerStatus());
            }
            Thread.sleep(100);
        }
    }

    private void execute(String command, String service, List<String> rest) throws Exception {
        switch (command) {
            case "REGISTER":
                naming.registerInstance(service, instance(rest));
                say("REGISTERED");
                break;
            case "DEREGISTER":
                naming.deregisterInstance(service, instance(rest));
                say("DEREGISTERED");
                break;
            case "SUBSCRIBE":
                naming.subscribe(service, event -> {
                    if (event instanceof NamingEvent) {
                        say("LIST " + service + ports(((NamingEvent) event).getInstances()));
                    }
                });
                say("SUBSCRIBED");
                break;
            case "SELECT":
                say("SELECTED" + ports(naming.selectInstances(service, true, false)));
                break;
            case "SERVICES":
                say("SERVICES " + String.join(" ", naming.getServicesOfServer(0, Integer.MAX_VALUE, service).getData()));
                break;
            case "METADATA":
                int port = Integer.parseInt(rest.get(0));
                Instance found = naming.getAllInstances(service, false).stream()
                        .filter(instance -> instance.getPort() == port)
                        .findAny()
                        .orElseThrow(() -> new IllegalArgumentException("no instance with port " + port));
                say("METADATA " + found.getMetadata().getOrDefault(rest.get(1), ""));
                break;
            default:
                say("ERROR unknown command " + command);
        }
    }

    private static Instance instance(List<String> words) {
        Instance instance = new Instance();
        instance.setIp(words.get(0));
        instance.setPort(Integer.parseInt(words.get(1)));
        Map<String, String> metadata = pairs(words.subList(2, words.size()));
        instance.setEphemeral(!"false".equals(metadata.remove("ephemeral")));
        instance.setMetadata(metadata);
        return instance;
    }

    private static String ports(List<Instance> instances) {
        return instances.stream()
                .map(Instance::getPort)
                .sorted()
                .map(port -> " " + port)
                .collect(Collectors.joining());
    }

    private static Map<String, String> pairs(List<String> words) {
        Map<String, String> pairs = new HashMap<>();
        for (String word : words) {
            int mark = word.indexOf('=');
            pairs.put(word.substring(0, mark), word.substring(mark + 1));
        }
        return pairs;
    }

    private static synchronized void say(String line) {
        System.out.println(line);
        System.out.flush();
    }
}
