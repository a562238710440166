// Healthy applications and their producer: `Healthy.java HOST:PORT`. Each runs until the file `stop-NAME` exists.
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.Stores;

public class Healthy {
    static final Duration POLL = Duration.ofMillis(200);
    static final StringDeserializer TEXT = new StringDeserializer();
    static String bootstrap;

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        try (var admin = Admin.create(properties())) {
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "workers"), List.of(earliest))).all().get();
        }
        Map<String, Runnable> all = Map.of("producer", Healthy::producer, "counter", Healthy::counter, "workers", Healthy::workers, "job", Healthy::job);
        all.forEach((name, application) -> new Thread(() -> {
            application.run();
            System.out.println(name + " has stopped");
        }).start());
    }

    static void producer() {
        try (var producer = new KafkaProducer<>(properties(), new StringSerializer(), new StringSerializer())) {
            for (int number = 0; runs("producer"); number++, LockSupport.parkNanos(POLL.toNanos())) {
                for (var topic : List.of("words", "queue", "events", "orders", "logs")) producer.send(new ProducerRecord<>(topic, "key", "" + number % 7));
            }
        }
    }

    // Kafka Streams, which purges its repartition topic.
    static void counter() {
        var builder = new StreamsBuilder();
        builder.stream("words", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> value, Grouped.with(Serdes.String(), Serdes.String()))
            .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")));
        var properties = properties("application.id", "counter", "commit.interval.ms", "500", "repartition.purge.interval.ms", "500", "state.dir", "state");
        try (var streams = new KafkaStreams(builder.build(), properties)) {
            streams.start();
            while (runs("counter")) LockSupport.parkNanos(POLL.toNanos());
        }
    }

    static void workers() {
        try (var consumer = new KafkaShareConsumer<>(properties("group.id", "workers"), TEXT, TEXT)) {
            consumer.subscribe(List.of("queue"));
            while (runs("workers")) retried(() -> consumer.poll(POLL));
        }
    }

    // It commits without joining, as Flink does.
    static void job() {
        try (var consumer = new KafkaConsumer<>(properties("group.id", "job", "enable.auto.commit", "false", "auto.offset.reset", "earliest"), TEXT, TEXT)) {
            consumer.assign(List.of(new TopicPartition("events", 0)));
            while (runs("job")) retried(() -> {
                consumer.poll(POLL);
                consumer.commitSync();
            });
        }
    }

    // The broker is restarted once.
    static void retried(Runnable call) {
        try {
            call.run();
        } catch (KafkaException error) {
            System.out.println(error);
        }
    }

    static boolean runs(String name) {
        return !Files.exists(Path.of("stop-" + name));
    }

    static Properties properties(String... pairs) {
        var properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        for (int at = 0; at < pairs.length; at += 2) properties.put(pairs[at], pairs[at + 1]);
        return properties;
    }
}
