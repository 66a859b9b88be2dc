package org.example.peer;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.ArrayList;
import java.util.stream.Collectors;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.common.extension.ExtensionLoader;
import org.apache.dubbo.registry.Registry;
import org.apache.dubbo.registry.RegistryFactory;

/**
 * The Java client of the registry benchmarks. It measures how fast a registration reaches the list of a
 * consumer. No service runs at the registered addresses; only Dubbo's registry client is used. Times are
 * microseconds since 1970.
 *
 * <p>{@code --role registrant} prints {@code READY}. {@code ADD PORT} registers 127.0.0.1:PORT and prints
 * {@code ADDED PORT STARTED ENDED}. {@code REMOVE PORT} unregisters it and prints {@code REMOVED PORT
 * STARTED ENDED}. {@code BURST COUNT CONCURRENCY} registers {@code COUNT} services and prints {@code
 * BURST MICROSECONDS}.
 *
 * <p>{@code --role watcher} prints {@code LIST TIME PORT...} for each provider list that Dubbo passes to
 * its {@code NotifyListener}, and {@code READY} after the subscription. By default, Dubbo delays lists by
 * up to five seconds; {@code --delay-notification MILLIS} changes this (default 0).
 *
 * <p>{@code --role crowd --ports P,P,...} subscribes once for each port ({@code {port}} in the registry
 * URL), and prints {@code AGREED SIZE TIME} when all subscribers have a list of the same size.
 *
 * <p>{@code --role holder --services N --providers N} prints {@code HELD RESIDENT HEAP} when all lists
 * are complete.
 *
 * <p>All roles have the flags {@code --registry URL}, {@code --application NAME} and {@code --interface
 * NAME} (default org.example.peer.Greeter).
 */
public final class RegistryPeer {
    private final Registry registry;
    private final String service;
    private final String application;

    private RegistryPeer(Registry registry, String service, String application) {
        this.registry = registry;
        this.service = service;
        this.application = application;
    }

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        application.begin();
        if (flags.text("role", "").equals("crowd")) {
            crowd(flags);
            Application.printLine("READY");
            application.untilTheEnd();
            return;
        }
        Registry registry = registry(flags, flags.text("registry"));
        RegistryPeer listed = new RegistryPeer(
                registry, flags.text("interface", Greeter.class.getName()), flags.text("application", "peer"));
        switch (flags.text("role", "")) {
            case "registrant":
                Application.printLine("READY");
                application.obey(listed::change);
                break;
            case "watcher":
                listed.watch();
                Application.printLine("READY");
                application.untilTheEnd();
                break;
            case "holder":
                listed.hold(flags.number("services", 0), flags.number("providers", 0));
                application.untilTheEnd();
                break;
            default:
                throw new IllegalArgumentException("`--role` is `registrant`, `watcher`, `crowd` or `holder`");
        }
    }

    private static Registry registry(Flags flags, String text) {
        URL url = URL.valueOf(text)
                .addParameter("delay-notification", flags.text("delay-notification", "0"))
                .addParameter("timeout", "30000");
        return ExtensionLoader.getExtensionLoader(RegistryFactory.class)
                .getAdaptiveExtension()
                .getRegistry(url);
    }

    private void change(String[] words) throws Exception {
        if (words[0].equals("BURST")) {
            burst(Integer.parseInt(words[1]), Integer.parseInt(words[2]));
            return;
        }
        URL provider = provider("127.0.0.1:" + words[1], service);
        boolean adds = words[0].equals("ADD");
        long begun = micros();
        if (adds) {
            registry.register(provider);
        } else {
            registry.unregister(provider);
        }
        Application.printLine((adds ? "ADDED " : "REMOVED ") + words[1] + " " + begun + " " + micros());
    }

    private void burst(int count, int atOnce) throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(atOnce);
        List<Future<?>> done = new ArrayList<>();
        long begun = System.nanoTime();
        for (int number = 0; number < count; number++) {
            URL url = provider("10.20." + number / 250 + "." + (number % 250 + 1) + ":20880", service + ".Burst" + number);
            done.add(threads.submit(() -> registry.register(url)));
        }
        for (Future<?> one : done) {
            one.get();
        }
        Application.printLine("BURST " + (System.nanoTime() - begun) / 1_000);
        threads.shutdown();
    }

    private static void crowd(Flags flags) {
        String service = flags.text("interface");
        String[] ports = flags.text("ports").split(",");
        int[] sizes = new int[ports.length];
        Arrays.fill(sizes, -1);
        int[] agreed = {-1};
        for (int i = 0; i < ports.length; i++) {
            int number = i;
            Registry registry = registry(flags, flags.text("registry").replace("{port}", ports[i]));
            URL consumer = URL.valueOf("consumer://127.0.0.1/" + service + "?application=peer" + number
                    + "&category=providers&check=false&interface=" + service + "&register=false&side=consumer");
            registry.subscribe(consumer, urls -> {
                synchronized (sizes) {
                    sizes[number] = (int) urls.stream()
                            .filter(url -> !url.getProtocol().equals("empty"))
                            .count();
                    int size = sizes[number];
                    if (agreed[0] != size && Arrays.stream(sizes).allMatch(known -> known == size)) {
                        agreed[0] = size;
                        Application.printLine("AGREED " + size + " " + micros());
                    }
                }
            });
        }
    }

    private void hold(int services, int providers) throws Exception {
        long[] before = held();
        CountDownLatch complete = new CountDownLatch(services);
        List<Object> listeners = new ArrayList<>();
        for (int number = 0; number < services; number++) {
            String name = service + number;
            URL consumer = URL.valueOf("consumer://127.0.0.1/" + name + "?application=" + application
                    + "&category=providers&check=false&interface=" + name + "&register=false&side=consumer");
            // Keeps the newest list, like the directory of a consumer.
            Object[] newest = new Object[1];
            listeners.add(newest);
            registry.subscribe(consumer, urls -> {
                boolean was = newest[0] != null;
                if (urls.size() == providers) {
                    newest[0] = urls;
                    if (!was) {
                        complete.countDown();
                    }
                }
            });
        }
        complete.await();
        long[] after = held();
        Application.printLine("HELD " + Math.max(0, after[0] - before[0]) + " " + Math.max(0, after[1] - before[1]));
        java.lang.ref.Reference.reachabilityFence(listeners);
    }

    /** Resident memory and live heap, in bytes. */
    private static long[] held() throws Exception {
        for (int round = 0; round < 3; round++) {
            System.gc();
            Thread.sleep(200);
        }
        long resident = 0;
        for (String line : java.nio.file.Files.readAllLines(java.nio.file.Path.of("/proc/self/status"))) {
            if (line.startsWith("VmRSS:")) {
                resident = Long.parseLong(line.replaceAll("[^0-9]", "")) * 1024;
            }
        }
        Runtime machine = Runtime.getRuntime();
        return new long[] {resident, machine.totalMemory() - machine.freeMemory()};
    }

    private void watch() {
        URL consumer = URL.valueOf("consumer://127.0.0.1/" + service + "?application=" + application
                + "&category=providers&check=false&interface=" + service + "&side=consumer");
        registry.subscribe(consumer, urls -> {
            long now = micros();
            String ports = urls.stream()
                    .filter(url -> !url.getProtocol().equals("empty"))
                    .map(url -> " " + url.getPort())
                    .sorted()
                    .collect(Collectors.joining());
            Application.printLine("LIST " + now + ports);
        });
    }

    /** A provider URL with the parameters of a real provider with one method. */
    private URL provider(String address, String service) {
        String[] parameters = {
            "anyhost=false", "application=" + application, "background=false", "deprecated=false", "dubbo=2.0.2",
            "dynamic=true", "generic=false", "interface=" + service, "methods=sayHello", "pid=" + ProcessHandle.current().pid(),
            "release=3.3.6", "service-name-mapping=true", "side=provider", "timestamp=1700000000000"
        };
        return URL.valueOf("dubbo://" + address + "/" + service + "?"
                + String.join("&", parameters));
    }

    private static long micros() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }
}
