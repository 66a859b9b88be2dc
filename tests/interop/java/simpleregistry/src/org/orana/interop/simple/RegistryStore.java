package org.orana.interop.simple;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * The registered URLs and subscriptions of a registry, independent of the Dubbo version. {@code U} is the
 * URL type and {@code L} the listener type. Notifications of a subscription are sent in order, one at a
 * time.
 */
final class RegistryStore<U, L> {
    /** The operations that differ between Dubbo versions. */
    interface Words<U, L> {
        boolean matches(U query, U url);

        String service(U url);

        String category(U url);

        void tell(L listener, List<U> urls);
    }

    private static final class Subscription<U, L> {
        final String client;
        final U query;
        final L listener;
        /** The services whose lists must be sent. */
        final Set<String> due = new LinkedHashSet<>();
        boolean beingTold;

        Subscription(String client, U query, L listener) {
            this.client = client;
            this.query = query;
            this.listener = listener;
        }
    }

    private final Words<U, L> words;
    /** Whether each category is sent separately, and empty ones are left out. */
    private final boolean byCategory;
    private final Map<String, Set<U>> registered = new LinkedHashMap<>();
    private final List<Subscription<U, L>> subscriptions = new ArrayList<>();
    private final ExecutorService tellers = Executors.newCachedThreadPool();

    RegistryStore(Words<U, L> words, boolean byCategory) {
        this.words = words;
        this.byCategory = byCategory;
    }

    synchronized void register(String client, U url) {
        if (registered.computeIfAbsent(client, key -> new LinkedHashSet<>()).add(url)) {
            changed(url);
        }
    }

    synchronized void unregister(String client, U url) {
        Set<U> own = registered.get(client);
        if (own != null && own.remove(url)) {
            changed(url);
        }
    }

    synchronized void subscribe(String client, U query, L listener) {
        Subscription<U, L> subscription = new Subscription<>(client, query, listener);
        subscriptions.add(subscription);
        if (!words.service(query).equals("*")) {
            due(subscription, words.service(query));
            return;
        }
        Set<String> services = new LinkedHashSet<>();
        for (U url : lookup(query)) {
            services.add(words.service(url));
        }
        services.forEach(service -> due(subscription, service));
    }

    synchronized void unsubscribe(String client, U query, L listener) {
        subscriptions.removeIf(known -> known.client.equals(client) && known.listener.equals(listener));
    }

    synchronized List<U> lookup(U query) {
        Set<U> found = new LinkedHashSet<>();
        for (Set<U> urls : registered.values()) {
            for (U url : urls) {
                if (words.matches(query, url)) {
                    found.add(url);
                }
            }
        }
        return new ArrayList<>(found);
    }

    /** Called when the connection of a client has closed. */
    synchronized void gone(String client) {
        subscriptions.removeIf(known -> known.client.equals(client));
        Set<U> urls = registered.remove(client);
        if (urls != null) {
            urls.forEach(this::changed);
        }
    }

    /** All subscriptions. */
    synchronized List<L> listeners() {
        List<L> listeners = new ArrayList<>();
        subscriptions.forEach(subscription -> listeners.add(subscription.listener));
        return listeners;
    }

    /** Deletes all registrations and subscriptions. */
    synchronized void wipe() {
        registered.clear();
        subscriptions.clear();
    }

    private void changed(U url) {
        for (Subscription<U, L> subscription : subscriptions) {
            if (words.matches(subscription.query, url)) {
                due(subscription, words.service(url));
            }
        }
    }

    /** Schedules the list of a service. Changes before it is sent are included. */
    private void due(Subscription<U, L> subscription, String service) {
        subscription.due.add(service);
        if (!subscription.beingTold) {
            subscription.beingTold = true;
            tellers.execute(() -> tell(subscription));
        }
    }

    private void tell(Subscription<U, L> subscription) {
        for (List<List<U>> lists = next(subscription); lists != null; lists = next(subscription)) {
            try {
                lists.forEach(list -> words.tell(subscription.listener, list));
            } catch (RuntimeException e) {
                System.err.println("notification failed: " + e);
            }
        }
    }

    /** The next list to send; null if there is none. */
    private synchronized List<List<U>> next(Subscription<U, L> subscription) {
        if (subscription.due.isEmpty()) {
            subscription.beingTold = false;
            return null;
        }
        String service = subscription.due.iterator().next();
        subscription.due.remove(service);
        List<U> urls = lookup(subscription.query);
        urls.removeIf(url -> !words.service(url).equals(service));
        List<List<U>> lists = new ArrayList<>();
        if (!byCategory) {
            lists.add(urls);
            return lists;
        }
        Map<String, List<U>> categories = new LinkedHashMap<>();
        for (U url : urls) {
            categories.computeIfAbsent(words.category(url), key -> new ArrayList<>()).add(url);
        }
        lists.addAll(categories.values());
        if (lists.isEmpty()) {
            lists.add(urls);
        }
        return lists;
    }
}
