// A reader of each kind, on a topic and in a group named after the kind: `Readers.java HOST:PORT`.
// Each topic gets ten records that are two days old. No reader commits until the file `commit` exists.
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

public class Readers {
    static final Duration POLL = Duration.ofMillis(200);
    static final StringDeserializer TEXT = new StringDeserializer();
    static String bootstrap;

    public static void main(String[] arguments) throws Exception {
        bootstrap = arguments[0];
        Map<String, Runnable> readers = Map.of(
            "classic", () -> member("classic"),
            "consumer", () -> member("consumer"),
            "share", Readers::share,
            "streams", Readers::streams,
            "transactional", Readers::transactional,
            "stopped", Readers::stopped);
        try (var admin = Admin.create(properties()); var producer = producer()) {
            admin.createTopics(readers.keySet().stream().map(kind -> new NewTopic(kind, 2, (short) 1)).toList()).all().get();
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "share"), List.of(earliest))).all().get();
            readers.keySet().stream().filter(kind -> !kind.equals("transactional")).forEach(kind -> fill(producer, kind));
        }
        readers.values().forEach(reader -> new Thread(reader).start());
    }

    static void member(String protocol) {
        var consumer = joined(protocol, protocol);
        untilCommit();
        consumer.commitSync(at(protocol, 0, 10));
        while (true) consumer.poll(POLL);
    }

    static void share() {
        var consumer = new KafkaShareConsumer<>(properties("group.id", "share"), TEXT, TEXT);
        consumer.subscribe(List.of("share"));
        // A poll acknowledges the records of the one before.
        while (consumer.poll(POLL).isEmpty()) Thread.yield();
        untilCommit();
        // The start offset that Kafka stores stays one acknowledgement behind, but the lag becomes 0.
        while (true) consumer.poll(POLL);
    }

    static void streams() {
        var builder = new StreamsBuilder();
        builder.stream("streams", Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> untilCommit());
        var properties = properties("application.id", "streams", "group.protocol", "streams", "commit.interval.ms", "100", "state.dir", "state");
        new KafkaStreams(builder.build(), properties).start();
    }

    // Its offset is in an open transaction first, and one short of the end afterwards: the marker is left.
    static void transactional() {
        var producer = producer("transactional.id", "copier", "transaction.timeout.ms", "3600000");
        producer.initTransactions();
        producer.beginTransaction();
        fill(producer, "transactional");
        producer.commitTransaction();
        var consumer = joined("transactional", "classic");
        producer.beginTransaction();
        producer.sendOffsetsToTransaction(at("transactional", 0, 10), consumer.groupMetadata());
        System.out.println("transaction is open");
        untilCommit();
        producer.commitTransaction();
    }

    // It leaves with a commit on the empty partition only.
    static void stopped() {
        try (var consumer = joined("stopped", "classic")) {
            consumer.commitSync(at("stopped", 1, 0));
        }
        System.out.println("member has left");
        untilCommit();
        joined("stopped", "classic").commitSync(at("stopped", 0, 10));
    }

    static KafkaConsumer<String, String> joined(String kind, String protocol) {
        var consumer = new KafkaConsumer<>(properties("group.id", kind, "group.protocol", protocol, "enable.auto.commit", "false",
            "auto.offset.reset", "earliest", "isolation.level", "read_committed"), TEXT, TEXT);
        consumer.subscribe(List.of(kind));
        for (int read = 0; read < 10; ) read += consumer.poll(POLL).count();
        return consumer;
    }

    static KafkaProducer<String, String> producer(String... more) {
        var properties = properties(more);
        // A later batch must not overtake the first one while a new partition gets its leader.
        properties.put("max.in.flight.requests.per.connection", "1");
        return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
    }

    static void fill(KafkaProducer<String, String> producer, String topic) {
        long then = System.currentTimeMillis() - Duration.ofDays(2).toMillis();
        for (int offset = 0; offset < 10; offset++) producer.send(new ProducerRecord<>(topic, 0, then, "key", "value"));
    }

    static Map<TopicPartition, OffsetAndMetadata> at(String topic, int partition, long offset) {
        return Map.of(new TopicPartition(topic, partition), new OffsetAndMetadata(offset));
    }

    static void untilCommit() {
        while (!Files.exists(Path.of("commit"))) LockSupport.parkNanos(POLL.toNanos());
    }

    static Properties properties(String... pairs) {
        var properties = new Properties();
        properties.put("bootstrap.servers", bootstrap);
        for (int at = 0; at < pairs.length; at += 2) properties.put(pairs[at], pairs[at + 1]);
        return properties;
    }
}
