import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's producer with its defaults, in bursts that keep five requests in flight. Once a file exists, it reads the topic,
 * and fails unless each record is there once, at the offset that was acknowledged.
 *
 * <pre>java Bursts.java BROKER TOPIC STOP_FILE</pre>
 */
public final class Bursts {
    private record Place(int partition, long offset) {}

    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        String topic = arguments[1];
        Map<Long, Place> acknowledged = new ConcurrentHashMap<>();
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (long next = 0; !Files.exists(Path.of(arguments[2])); Thread.sleep(20)) {
                for (long end = next + 2_000; next < end; next++) {
                    long serial = next;
                    byte[] key = ByteBuffer.allocate(Long.BYTES).putLong(serial).array();
                    producer.send(new ProducerRecord<>(topic, key, new byte[200]), (metadata, error) -> {
                        if (error != null) {
                            error.printStackTrace();
                            Runtime.getRuntime().halt(1);
                        }
                        acknowledged.put(serial, new Place(metadata.partition(), metadata.offset()));
                    });
                }
                producer.flush();
                System.out.println("burst acknowledged");
            }
        }
        Map<Long, Place> found = new HashMap<>();
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var partitions = consumer.partitionsFor(topic).stream().map(one -> new TopicPartition(topic, one.partition())).toList();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            var ends = consumer.endOffsets(partitions);
            while (partitions.stream().anyMatch(one -> consumer.position(one) < ends.get(one))) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    long serial = ByteBuffer.wrap(record.key()).getLong();
                    if (found.put(serial, new Place(record.partition(), record.offset())) != null) {
                        throw new AssertionError("record " + serial + " is there twice");
                    }
                }
            }
        }
        acknowledged.forEach((serial, place) -> {
            if (!place.equals(found.get(serial))) {
                throw new AssertionError("record " + serial + " was acknowledged at " + place + ", and is at " + found.get(serial));
            }
        });
    }
}
