import java.util.Locale;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's own producer with its defaults, as a load for {@code run}.
 *
 * <pre>java Produce.java BROKER RECORDS RECORD_BYTES [no-keys]</pre>
 *
 * Each line on standard input names a topic. It sends the records there, each with a key of its own, and answers with
 * one line of {@code name value} pairs. So one virtual machine serves all rounds, and gets as warm as the broker's.
 */
public final class Produce {
    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        long records = Long.parseLong(arguments[1]);
        byte[] value = new byte[Integer.parseInt(arguments[2])];
        new Random(1).nextBytes(value);
        Callback delivered = (metadata, error) -> {
            if (error != null) {
                error.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        };
        try (var topics = new java.util.Scanner(System.in)) {
            while (topics.hasNextLine()) {
                String topic = topics.nextLine();
                try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
                    // One record first: metadata, the connection and the producer id are then there.
                    producer.send(new ProducerRecord<>(topic, value), delivered);
                    producer.flush();
                    long start = System.nanoTime();
                    for (long sent = 0; sent < records; sent++) {
                        byte[] key = arguments.length > 3 ? null : Long.toString(sent).getBytes();
                        producer.send(new ProducerRecord<>(topic, key, value), delivered);
                    }
                    producer.flush();
                    double rate = records * value.length * 1e3 / (System.nanoTime() - start);
                    System.out.printf(Locale.ROOT, "mb_per_second %.1f%n", rate);
                }
            }
        }
    }
}
