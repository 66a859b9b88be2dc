package org.orana.interop.governance.bench;

import com.google.gson.Gson;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.rpc.Invocation;
import org.apache.dubbo.rpc.Invoker;
import org.apache.dubbo.rpc.RpcInvocation;
import org.apache.dubbo.rpc.cluster.LoadBalance;
import org.apache.dubbo.rpc.cluster.loadbalance.RandomLoadBalance;
import org.example.orders.OrderService;

/**
 * Measures the selection of a provider in Dubbo 3.3: {@code RegistryDirectory.list} with its router
 * chain, then {@code RandomLoadBalance.select}. All classes are Dubbo's, except the registry, which
 * returns a list once, and the invokers, which are never called.
 *
 * <p>{@code PickBenchmark [PROVIDERS,...] [SECONDS]} (default: 10,1000,10000 and 2) measures each number of
 * providers with all kinds of weights and all sets of rules. Each case takes this many seconds, after a
 * warm-up of the same length, and prints a line of JSON:
 *
 * <pre>{"providers":1000,"weights":"plain","rules":"conditions","candidates":300,"picks":1234,"ns_per_pick":3200000.0}</pre>
 *
 * <p>The sets of rules are {@code none}; {@code conditions}, five conditions that do not use arguments;
 * {@code argument}, the same with one that uses the first argument; and {@code tag}, the five conditions
 * after a tag rule with one address. The best of three rounds counts. {@code candidates} is the number of
 * providers that the rules leave; it must be the same in Orana. The parameters of a provider depend on
 * its number: {@code region} r0 to r9 (modulo 10), {@code env} prod or stage (modulo 2) and {@code zone}
 * z0 to z3 (modulo 4). {@code weight} is 100.
 */
public final class PickBenchmark {
    private static final int ROUNDS = 3;

    private PickBenchmark() {}

    public static void main(String[] args) {
        String sizes = args.length > 0 ? args[0] : "10,1000,10000";
        double seconds = args.length > 1 ? Double.parseDouble(args[1]) : 2;
        for (String size : sizes.split(",")) {
            for (boolean stamped : new boolean[] {false, true}) {
                for (RuleSet rules : RuleSet.values()) {
                    System.out.println(measure(Integer.parseInt(size), stamped, rules, (long) (seconds * 1e9)));
                    System.out.flush();
                }
            }
        }
        System.exit(0);
    }

    private static String measure(int providers, boolean stamped, RuleSet rules, long nanos) {
        try (BenchmarkDirectory fleet = new BenchmarkDirectory(providers, stamped, rules)) {
            LoadBalance balance = new RandomLoadBalance();
            List<Invocation> invocations = new ArrayList<>();
            // Enough calls that the processor cannot predict all branches.
            for (int i = 0; i < 64; i++) {
                invocations.add(new RpcInvocation(
                        null,
                        "find",
                        OrderService.class.getName(),
                        "",
                        new Class<?>[] {String.class},
                        new Object[] {i % 2 == 0 ? "vip" : "guest-" + i}));
            }
            int candidates = fleet.list(invocations.get(0)).size();
            run(fleet, balance, invocations, nanos);
            Sample best = null;
            for (int round = 0; round < ROUNDS; round++) {
                Sample sample = run(fleet, balance, invocations, nanos / ROUNDS);
                best = best == null || sample.nanosPerPick() < best.nanosPerPick() ? sample : best;
            }
            Map<String, Object> line = new TreeMap<>();
            line.put("providers", providers);
            line.put("weights", stamped ? "stamped" : "plain");
            line.put("rules", rules.name().toLowerCase());
            line.put("candidates", candidates);
            line.put("picks", best.picks);
            line.put("ns_per_pick", Math.round(best.nanosPerPick() * 10) / 10.0);
            return new Gson().toJson(line);
        }
    }

    private static Sample run(BenchmarkDirectory fleet, LoadBalance balance, List<Invocation> invocations, long nanos) {
        long begin = System.nanoTime();
        long picks = 0;
        long spent = 0;
        while (spent < nanos) {
            for (int i = 0; i < 4; i++) {
                Invocation invocation = invocations.get((int) (picks++ % invocations.size()));
                List<Invoker<OrderService>> list = fleet.list(invocation);
                URL url = fleet.consumer();
                if (balance.select(list, url, invocation) == null) {
                    throw new IllegalStateException("no provider is left");
                }
            }
            spent = System.nanoTime() - begin;
        }
        return new Sample(picks, spent);
    }

    private static final class Sample {
        private final long picks;
        private final long nanos;

        Sample(long picks, long nanos) {
            this.picks = picks;
            this.nanos = nanos;
        }

        double nanosPerPick() {
            return (double) nanos / picks;
        }
    }
}
