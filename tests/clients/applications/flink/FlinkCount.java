// Flink: counts the records of `input` by key into `counts`, exactly once. `FlinkCount HOST:PORT`.
// It starts from its newest checkpoint. After it has written a count it waits while a file `KEY:COUNT` exists.
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.*;
import org.apache.flink.api.common.state.*;
import org.apache.flink.api.common.typeinfo.*;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

public class FlinkCount {
    public static void main(String[] arguments) throws Exception {
        var checkpoints = Files.createDirectories(Path.of("checkpoints").toAbsolutePath());
        var settings = new HashMap<>(Map.of(
            "parallelism.default", "1",
            "rest.bind-address", "127.0.0.1",
            "heartbeat.timeout", "240s",
            "pekko.ask.timeout", "240s",
            "execution.checkpointing.interval", "500ms",
            "execution.checkpointing.dir", checkpoints.toUri().toString(),
            "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION"));
        newest(checkpoints).ifPresent(path -> settings.put("execution.state-recovery.path", path.toUri().toString()));
        var environment = StreamExecutionEnvironment.createLocalEnvironment(Configuration.fromMap(settings));

        var source = KafkaSource.<String>builder()
            .setBootstrapServers(arguments[0]).setTopics("input").setGroupId("count").setDeserializer(new Key()).build();
        KafkaRecordSerializationSchema<String> serializer =
            (line, context, time) -> new ProducerRecord<>("counts", field(line, 0), field(line, 1));
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(arguments[0]).setRecordSerializer(serializer)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("count").build();
        environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input")
            .keyBy(key -> key, Types.STRING).flatMap(new Count()).sinkTo(sink);
        environment.execute("count");
    }

    static Optional<Path> newest(Path checkpoints) throws IOException {
        try (var files = Files.walk(checkpoints)) {
            return files.filter(file -> file.endsWith("_metadata")).max(Comparator.comparing(file -> file.toFile().lastModified()));
        }
    }

    static byte[] field(String line, int index) {
        return line.split(":")[index].getBytes(StandardCharsets.UTF_8);
    }

    static class Key implements KafkaRecordDeserializationSchema<String> {
        @Override public TypeInformation<String> getProducedType() { return Types.STRING; }

        @Override
        public void deserialize(ConsumerRecord<byte[], byte[]> record, Collector<String> out) {
            out.collect(new String(record.key(), StandardCharsets.UTF_8));
        }
    }

    static class Count extends RichFlatMapFunction<String, String> {
        transient ValueState<Long> count;

        @Override
        public void open(OpenContext context) {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.LONG));
        }

        @Override
        public void flatMap(String key, Collector<String> out) throws IOException {
            count.update(Objects.requireNonNullElse(count.value(), 0L) + 1);
            String line = key + ":" + count.value();
            out.collect(line);
            while (Files.exists(Path.of(line))) LockSupport.parkNanos(50_000_000);
        }
    }
}
