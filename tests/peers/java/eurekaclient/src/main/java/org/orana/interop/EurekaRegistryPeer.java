package org.orana.interop;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import com.netflix.appinfo.ApplicationInfoManager;
import com.netflix.appinfo.DataCenterInfo;
import com.netflix.appinfo.InstanceInfo;
import com.netflix.appinfo.LeaseInfo;
import com.netflix.appinfo.MyDataCenterInfo;
import com.netflix.discovery.CacheRefreshedEvent;
import com.netflix.discovery.DiscoveryClient;
import com.netflix.discovery.EurekaClient;
import com.netflix.discovery.shared.Application;
import com.netflix.discovery.shared.resolver.DefaultEndpoint;
import com.netflix.discovery.shared.transport.EurekaHttpClient;
import com.netflix.discovery.shared.transport.EurekaHttpResponse;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.slf4j.LoggerFactory;
import org.springframework.boot.web.client.RestTemplateBuilder;
import org.springframework.cloud.commons.util.InetUtils;
import org.springframework.cloud.commons.util.InetUtilsProperties;
import org.springframework.cloud.netflix.eureka.EurekaClientConfigBean;
import org.springframework.cloud.netflix.eureka.EurekaInstanceConfigBean;
import org.springframework.cloud.netflix.eureka.InstanceInfoFactory;
import org.springframework.cloud.netflix.eureka.RestTemplateTimeoutProperties;
import org.springframework.cloud.netflix.eureka.http.DefaultEurekaClientHttpRequestFactorySupplier;
import org.springframework.cloud.netflix.eureka.http.RestTemplateDiscoveryClientOptionalArgs;
import org.springframework.cloud.netflix.eureka.http.RestTemplateTransportClientFactories;
import org.springframework.cloud.netflix.eureka.http.RestTemplateTransportClientFactory;

/**
 * The Eureka client of the registry benchmarks. Dubbo has no Eureka client, so this is the one of Spring
 * Cloud with its usual configuration. Commands and output are those of {@code org.example.peer.RegistryPeer} in
 * {@code ../dubbo33}.
 *
 * <p>A {@code DiscoveryClient} registers only its own process. The registrant therefore uses the HTTP
 * client of {@code DiscoveryClient}, one per thread. An instance has the URL of its service in the same
 * place as Orana's instances, so both clients transfer and store the same data.
 */
@SuppressWarnings("removal") // Spring Cloud still uses RestTemplate by default.
public final class EurekaRegistryPeer {
    /** The application name distinguishes these instances from Orana's. */
    private static final String APPLICATION = "java";

    private final String url;
    private final String service;
    private final ThreadLocal<EurekaHttpClient> clients = ThreadLocal.withInitial(this::transport);

    private EurekaRegistryPeer(String url, String service) {
        this.url = url;
        this.service = service;
    }

    public static void main(String[] args) throws Exception {
        // Without a Spring context, the log level is not set, and the log would go to standard output.
        ((Logger) LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME)).setLevel(Level.ERROR);
        Map<String, String> flags = new HashMap<>();
        for (int i = 0; i + 1 < args.length; i += 2) {
            flags.put(args[i].substring(2), args[i + 1]);
        }
        EurekaRegistryPeer listed = new EurekaRegistryPeer(flags.get("registry"), flags.get("interface"));
        switch (flags.getOrDefault("role", "")) {
            case "registrant":
                listed.register();
                break;
            case "watcher":
                listed.watch();
                untilTheEnd();
                break;
            case "crowd":
                listed.crowd(flags.get("ports").split(","));
                untilTheEnd();
                break;
            case "holder":
                listed.hold(Integer.parseInt(flags.get("services")), Integer.parseInt(flags.get("providers")));
                break;
            default:
                throw new IllegalArgumentException("`--role` is `registrant`, `watcher`, `crowd` or `holder`");
        }
        System.exit(0);
    }

    private void register() throws Exception {
        EurekaHttpClient client = clients.get();
        ExecutorService threads = Executors.newCachedThreadPool();
        printLine("READY");
        BufferedReader lines = input();
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            if (words[0].equals("BURST")) {
                burst(Integer.parseInt(words[1]), Integer.parseInt(words[2]), threads);
                continue;
            }
            InstanceInfo instance = instance("127.0.0.1", Integer.parseInt(words[1]), service);
            boolean adds = words[0].equals("ADD");
            long begun = micros();
            if (adds) {
                succeeds(client.register(instance));
            } else {
                succeeds(client.cancel(instance.getAppName(), instance.getId()));
            }
            printLine((adds ? "ADDED " : "REMOVED ") + words[1] + " " + begun + " " + micros());
        }
    }

    /** Later bursts reuse the threads with their connections. */
    private void burst(int count, int atOnce, ExecutorService threads) throws Exception {
        AtomicInteger next = new AtomicInteger();
        List<Future<?>> done = new ArrayList<>();
        long begun = System.nanoTime();
        for (int thread = 0; thread < atOnce; thread++) {
            done.add(threads.submit(() -> {
                for (int number = next.getAndIncrement(); number < count; number = next.getAndIncrement()) {
                    String host = "10.20." + number / 250 + "." + (number % 250 + 1);
                    succeeds(clients.get().register(instance(host, 20880, service + ".Burst" + number)));
                }
            }));
        }
        for (Future<?> one : done) {
            one.get();
        }
        printLine("BURST " + (System.nanoTime() - begun) / 1_000);
    }

    private void watch() {
        EurekaClient client = client(url);
        String[] before = {null};
        onRefresh(client, () -> {
            long now = micros();
            String ports = offering(client, service).stream()
                    .map(instance -> " " + instance.getPort())
                    .sorted()
                    .collect(Collectors.joining());
            if (!ports.equals(before[0])) {
                before[0] = ports;
                printLine("LIST " + now + ports);
            }
        });
        printLine("READY");
    }

    private void crowd(String[] ports) {
        int[] sizes = new int[ports.length];
        Arrays.fill(sizes, -1);
        int[] agreed = {-1};
        for (int i = 0; i < ports.length; i++) {
            int number = i;
            EurekaClient client = client(url.replace("{port}", ports[i]));
            onRefresh(client, () -> {
                int size = offering(client, service).size();
                synchronized (sizes) {
                    sizes[number] = size;
                    if (agreed[0] != size && Arrays.stream(sizes).allMatch(known -> known == size)) {
                        agreed[0] = size;
                        printLine("AGREED " + size + " " + micros());
                    }
                }
            });
        }
        printLine("READY");
    }

    private void hold(int services, int providers) throws Exception {
        long[] before = held();
        EurekaClient client = client(url);
        for (int number = 0; number < services; number++) {
            while (offering(client, service + number).size() != providers) {
                Thread.sleep(100);
            }
        }
        long[] after = held();
        printLine("HELD " + Math.max(0, after[0] - before[0]) + " " + Math.max(0, after[1] - before[1]));
        untilTheEnd();
        client.shutdown();
    }

    /**
     * Creates a client like that of a Spring Cloud application. It has read the registry when this method
     * returns.
     */
    private static EurekaClient client(String url) {
        EurekaClientConfigBean config = new EurekaClientConfigBean();
        config.setServiceUrl(new HashMap<>(Map.of(EurekaClientConfigBean.DEFAULT_ZONE, url)));
        config.setRegisterWithEureka(false);
        // The shortest supported interval.
        config.setRegistryFetchIntervalSeconds(1);
        EurekaInstanceConfigBean itself = new EurekaInstanceConfigBean(new InetUtils(new InetUtilsProperties()));
        itself.setAppname(APPLICATION);
        RestTemplateDiscoveryClientOptionalArgs options =
                new RestTemplateDiscoveryClientOptionalArgs(requests(), RestTemplateBuilder::new);
        return new DiscoveryClient(
                new ApplicationInfoManager(itself, new InstanceInfoFactory().create(itself)),
                config,
                new RestTemplateTransportClientFactories(options),
                options);
    }

    /** The HTTP client that DiscoveryClient uses for its own registration. */
    private EurekaHttpClient transport() {
        return new RestTemplateTransportClientFactory(
                        Optional.empty(), Optional.empty(), requests(), RestTemplateBuilder::new)
                .newClient(new DefaultEndpoint(url));
    }

    private static DefaultEurekaClientHttpRequestFactorySupplier requests() {
        return new DefaultEurekaClientHttpRequestFactorySupplier(new RestTemplateTimeoutProperties());
    }

    /** Runs the action now and after each update of the registry copy. */
    private static void onRefresh(EurekaClient client, Runnable look) {
        client.registerEventListener(event -> {
            if (event instanceof CacheRefreshedEvent) {
                look.run();
            }
        });
        look.run();
    }

    /** The instances with a URL of the service. */
    private static List<InstanceInfo> offering(EurekaClient client, String service) {
        String part = "%2F" + service + "%3F";
        List<InstanceInfo> offering = new ArrayList<>();
        for (Application application : client.getApplications().getRegisteredApplications()) {
            for (InstanceInfo instance : application.getInstances()) {
                if (instance.getMetadata().values().stream().anyMatch(value -> value.contains(part))) {
                    offering.add(instance);
                }
            }
        }
        return offering;
    }

    /** An instance with the same URL that {@code RegistryPeer} registers in other products. */
    private static InstanceInfo instance(String host, int port, String service) {
        String provider = "dubbo://" + host + ":" + port + "/" + service + "?anyhost=false&application=" + APPLICATION
                + "&background=false&deprecated=false&dubbo=2.0.2&dynamic=true&generic=false&interface=" + service
                + "&methods=sayHello&pid=" + ProcessHandle.current().pid()
                + "&release=3.3.6&service-name-mapping=true&side=provider&timestamp=1700000000000";
        return InstanceInfo.Builder.newBuilder()
                .setInstanceId(host + ":" + APPLICATION + ":" + port)
                .setAppName(APPLICATION)
                .setVIPAddress(APPLICATION)
                .setSecureVIPAddress(APPLICATION)
                .setHostName(host)
                .setIPAddr(host)
                .setPort(port)
                .setDataCenterInfo(new MyDataCenterInfo(DataCenterInfo.Name.MyOwn))
                .setLeaseInfo(LeaseInfo.Builder.newBuilder().build())
                .setMetadata(new HashMap<>(
                        Map.of("dubbo.url.0", URLEncoder.encode(provider, StandardCharsets.UTF_8))))
                .build();
    }

    private static void succeeds(EurekaHttpResponse<?> answer) {
        if (answer.getStatusCode() / 100 != 2) {
            throw new IllegalStateException("the server returned " + answer.getStatusCode());
        }
    }

    /** Resident memory and live heap, in bytes. */
    private static long[] held() throws Exception {
        for (int round = 0; round < 3; round++) {
            System.gc();
            Thread.sleep(200);
        }
        long resident = 0;
        for (String line : Files.readAllLines(Path.of("/proc/self/status"))) {
            if (line.startsWith("VmRSS:")) {
                resident = Long.parseLong(line.replaceAll("[^0-9]", "")) * 1024;
            }
        }
        Runtime machine = Runtime.getRuntime();
        return new long[] {resident, machine.totalMemory() - machine.freeMemory()};
    }

    private static void untilTheEnd() throws Exception {
        BufferedReader lines = input();
        while (lines.readLine() != null) {
            // There are no commands.
        }
    }

    private static BufferedReader input() {
        return new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    }

    private static void printLine(String line) {
        synchronized (System.out) {
            System.out.println(line);
            System.out.flush();
        }
    }

    private static long micros() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }
}
