// Kafka Streams: counts the records of `input` by key into `counts`. `StreamsCount HOST:PORT GUARANTEE`.
// After it has written a count it waits while a file `KEY:COUNT` exists.
import java.nio.file.*;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.KeyValueStore;

public class StreamsCount {
    public static void main(String[] arguments) {
        boolean exactlyOnce = arguments[1].equals("exactly-once");
        var builder = new StreamsBuilder();
        var input = builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()));
        // A new key, even an equal one, takes the records through a repartition topic, which Streams
        // empties with DeleteRecords.
        var byKey = input.groupBy((key, ordinal) -> key, Grouped.with(Serdes.String(), Serdes.String()));
        var store = Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts").withValueSerde(Serdes.Long());
        var table = exactlyOnce ? byKey.count(store) : byKey.aggregate(() -> 0L, StreamsCount::countUnlessRepeated, store);
        var counts = table.toStream().mapValues(count -> count.toString());
        counts.to("counts", Produced.with(Serdes.String(), Serdes.String()));
        counts.foreach((key, count) -> {
            while (Files.exists(Path.of(key + ":" + count))) LockSupport.parkNanos(50_000_000);
        });

        var properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        properties.put("application.id", "count");
        properties.put("processing.guarantee", exactlyOnce ? "exactly_once_v2" : "at_least_once");
        properties.put("state.dir", "state");
        properties.put("statestore.cache.max.bytes", "0");
        properties.put("commit.interval.ms", "100");
        properties.put("repartition.purge.interval.ms", "100");
        // A static member takes over from its killed self at once, so both timeouts can be long.
        properties.put("consumer.group.instance.id", "only");
        properties.put("consumer.session.timeout.ms", "240000");
        properties.put("producer.transaction.timeout.ms", "600000");
        var streams = new KafkaStreams(builder.build(), properties);
        streams.setStateListener((now, before) -> {
            if (now == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
        });
        streams.start();
    }

    // At least once, a record may come again. One that is lost, or lost state, stops the count for good.
    static Long countUnlessRepeated(String key, String ordinal, Long count) {
        return Long.parseLong(ordinal) == count + 1 ? count + 1 : count;
    }
}
