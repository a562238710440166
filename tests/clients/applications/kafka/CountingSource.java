// A source for Kafka Connect: copies the lines `KEY:COUNT` of the file `input` into `counts`. Its offset is
// the number of lines. After it has written a count it waits while a file `KEY:COUNT` exists.
import java.io.*;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.*;

public class CountingSource extends SourceConnector {
    @Override public String version() { return "1"; }
    @Override public ConfigDef config() { return new ConfigDef(); }
    @Override public void start(Map<String, String> config) {}
    @Override public void stop() {}
    @Override public Class<? extends Task> taskClass() { return Copy.class; }
    @Override public List<Map<String, String>> taskConfigs(int max) { return List.of(Map.of()); }
    @Override public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> config) { return ExactlyOnceSupport.SUPPORTED; }

    @Override
    public ConnectorTransactionBoundaries canDefineTransactionBoundaries(Map<String, String> config) {
        return ConnectorTransactionBoundaries.SUPPORTED;
    }

    public static class Copy extends SourceTask {
        static final Map<String, String> PARTITION = Map.of("file", "input");
        static final int LINES_PER_TRANSACTION = 10;
        int copied;

        @Override public String version() { return "1"; }
        @Override public void stop() {}

        @Override
        public void start(Map<String, String> config) {
            var offset = context.offsetStorageReader().offset(PARTITION);
            copied = offset == null ? 0 : ((Number) offset.get("lines")).intValue();
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            var lines = lines();
            if (copied == lines.size() || copied > 0 && Files.exists(Path.of(lines.get(copied - 1)))) {
                Thread.sleep(50);
                return null;
            }
            String[] fields = lines.get(copied++).split(":");
            var record = new SourceRecord(PARTITION, Map.of("lines", copied), "counts",
                Schema.STRING_SCHEMA, fields[0], Schema.STRING_SCHEMA, fields[1]);
            var transactions = context.transactionContext();
            if (transactions != null && copied % LINES_PER_TRANSACTION == 0) transactions.commitTransaction(record);
            return List.of(record);
        }

        static List<String> lines() {
            try {
                return Files.readAllLines(Path.of("input"));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
