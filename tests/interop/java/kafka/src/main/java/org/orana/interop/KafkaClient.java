package org.orana.interop;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * The administrator, a producer and a consumer of the Kafka cluster whose addresses are the argument. Each command is
 * answered with <code>OK result</code> or <code>FAILED reason</code>:
 *
 * <ul>
 *   <li><code>CREATE topic partitions replicas</code>, <code>DELETE topic</code>, <code>TOPICS</code>
 *   <li><code>CLUSTER</code>: the id of the controller, then those of all brokers
 *   <li><code>IN_SYNC topic</code>: the lowest number of replicas in sync of a partition
 *   <li><code>PRODUCE topic</code>: sends numbered records until <code>STOP</code>
 *   <li><code>COUNT</code>, <code>STOP</code>: the numbers of acknowledged and of failed records
 *   <li><code>READ topic</code>: the numbers of records, of missing acknowledged ones, and of repeated ones
 * </ul>
 */
public class KafkaClient {
    private final String brokers;
    private final Admin admin;
    private final Set<Long> acknowledged = ConcurrentHashMap.newKeySet();
    private final AtomicLong failed = new AtomicLong();
    private final AtomicLong nextNumber = new AtomicLong();
    private volatile boolean producing;
    private Thread sender;

    private KafkaClient(String brokers) {
        this.brokers = brokers;
        this.admin = Admin.create(Map.of("bootstrap.servers", brokers));
    }

    public static void main(String[] arguments) throws InterruptedException {
        var client = new KafkaClient(arguments[0]);
        System.out.println("READY");
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            try {
                System.out.println("OK " + client.run(input.nextLine().split(" ")));
            } catch (ExecutionException | KafkaException failure) {
                System.out.println("FAILED " + failure);
            }
        }
        System.exit(0);
    }

    private String run(String[] words) throws ExecutionException, InterruptedException {
        switch (words[0]) {
            case "CREATE" -> {
                var topic = new NewTopic(words[1], Integer.parseInt(words[2]), Short.parseShort(words[3]));
                admin.createTopics(List.of(topic)).all().get();
                return "";
            }
            case "DELETE" -> {
                admin.deleteTopics(List.of(words[1])).all().get();
                return "";
            }
            case "TOPICS" -> {
                return admin.listTopics().names().get().stream().sorted().collect(Collectors.joining(" "));
            }
            case "CLUSTER" -> {
                var cluster = admin.describeCluster();
                var controller = cluster.controller().get();
                if (controller == null) {
                    throw new KafkaException("the cluster has no controller");
                }
                var ids = cluster.nodes().get().stream().map(node -> node.idString()).sorted();
                return controller.id() + " " + ids.collect(Collectors.joining(" "));
            }
            case "IN_SYNC" -> {
                var topic = admin.describeTopics(List.of(words[1])).allTopicNames().get().get(words[1]);
                return "" + topic.partitions().stream().mapToInt(part -> part.isr().size()).min().orElse(0);
            }
            case "PRODUCE" -> {
                producing = true;
                sender = new Thread(() -> produce(words[1]));
                sender.start();
                return "";
            }
            case "STOP" -> {
                producing = false;
                sender.join();
                return acknowledged.size() + " " + failed.get();
            }
            case "COUNT" -> {
                return acknowledged.size() + " " + failed.get();
            }
            case "READ" -> {
                return read(words[1]);
            }
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        }
    }

    /** The producer has the default settings: all replicas acknowledge, and it retries for two minutes. */
    private void produce(String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers);
        try (var producer = new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer())) {
            while (producing) {
                long number = nextNumber.getAndIncrement();
                producer.send(new ProducerRecord<>(topic, number, number), (metadata, failure) -> {
                    if (failure == null) {
                        acknowledged.add(number);
                    } else {
                        failed.incrementAndGet();
                        failure.printStackTrace();
                    }
                });
                Thread.sleep(50);
            }
        } catch (InterruptedException | KafkaException failure) {
            failed.incrementAndGet();
            failure.printStackTrace();
        }
    }

    /** Reads the topic from its start to its end, as the only member of a new group. */
    private String read(String topic) {
        var missing = new HashSet<>(acknowledged);
        var settings = new HashMap<String, Object>();
        settings.put("bootstrap.servers", brokers);
        settings.put("group.id", "reader-" + System.nanoTime());
        settings.put("auto.offset.reset", "earliest");
        var seen = new HashSet<Long>();
        int records = 0;
        try (var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (consumer.assignment().isEmpty() || !isAtEnd(consumer)) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    records++;
                    seen.add(record.value());
                }
            }
            consumer.commitSync();
        }
        missing.removeAll(seen);
        return records + " " + missing.size() + " " + (records - seen.size());
    }

    private static boolean isAtEnd(KafkaConsumer<Long, Long> consumer) {
        var ends = consumer.endOffsets(consumer.assignment());
        return ends.entrySet().stream().allMatch(end -> consumer.position(end.getKey()) >= end.getValue());
    }
}
