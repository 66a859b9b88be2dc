package org.orana.interop;

import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.ConfigFuzzyWatchChangeEvent;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.FuzzyWatchChangeEvent;
import java.util.Properties;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * Follows the services and configurations whose names match a pattern, in all groups. It also registers an instance of
 * the service {@code watcher}, subscribes to that service, and listens to the configuration {@code watcher}.
 *
 * <pre>
 * ADDRESS PATTERN
 *
 * READY [SERVICE KEYS] [CONFIGURATION KEYS]     the first lists
 * EVENT ADD_SERVICE NAME                        also DELETE_SERVICE, ADD_CONFIG and DELETE_CONFIG
 * </pre>
 */
public final class NacosFuzzyPeer {
    private NacosFuzzyPeer() {}

    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.put("serverAddr", arguments[0]);
        // Two loops of the client occupy its default pool on two CPUs, and the request never leaves.
        properties.put("clientWorkerThreadCount", "4");
        NamingService naming = NacosFactory.createNamingService(properties);
        naming.registerInstance("watcher", "10.0.0.9", 9);
        naming.subscribe("watcher", event -> {});
        ConfigService configs = NacosFactory.createConfigService(properties);
        configs.getConfigAndSignListener("watcher", "G", 5_000, new com.alibaba.nacos.api.config.listener.AbstractListener() {
            @Override
            public void receiveConfigInfo(String text) {}
        });
        var services = naming.fuzzyWatchWithServiceKeys(arguments[1], "*",
                new com.alibaba.nacos.api.naming.listener.AbstractFuzzyWatchEventWatcher() {
                    @Override
                    public void onEvent(FuzzyWatchChangeEvent event) {
                        say("EVENT " + event.getChangeType() + " " + event.getServiceName());
                    }
                });
        var keys = configs.fuzzyWatchWithGroupKeys(arguments[1], "*",
                new com.alibaba.nacos.api.config.listener.AbstractFuzzyWatchEventWatcher() {
                    @Override
                    public void onEvent(ConfigFuzzyWatchChangeEvent event) {
                        say("EVENT " + event.getChangedType() + " " + event.getDataId());
                    }
                });
        say("READY " + new TreeSet<>(services.get(30, TimeUnit.SECONDS).getData()) + " "
                + new TreeSet<>(keys.get(30, TimeUnit.SECONDS)));
        System.in.readAllBytes();
        // Threads of the client would go on.
        Runtime.getRuntime().halt(0);
    }

    private static synchronized void say(String line) {
        System.out.println(line);
        System.out.flush();
    }
}
