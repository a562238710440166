// A table that Kafka Streams restores from its source: `Table.java HOST:PORT TOPIC STATE_DIRECTORY`. It prints how many
// keys it has.
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.*;

public class Table {
    public static void main(String[] arguments) throws Exception {
        var properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        properties.put("application.id", "pricing");
        properties.put("group.protocol", "streams");
        properties.put("topology.optimization", "all");
        properties.put("commit.interval.ms", "100");
        properties.put("statestore.cache.max.bytes", "0");
        properties.put("state.dir", arguments[2]);
        var builder = new StreamsBuilder();
        builder.table(arguments[1], Consumed.with(Serdes.String(), Serdes.String()), Materialized.as(Stores.inMemoryKeyValueStore("prices")));
        var streams = new KafkaStreams(builder.build(properties), properties);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP))));
        streams.start();
        for (long shown = -1; ; Thread.sleep(100)) {
            try {
                long keys = streams.store(StoreQueryParameters.fromNameAndType("prices", QueryableStoreTypes.keyValueStore())).approximateNumEntries();
                if (keys != shown) System.out.println((shown = keys) + " keys");
            } catch (InvalidStateStoreException starting) {
                // It is not restored yet.
            }
        }
    }
}
