import java.util.Map;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** The policy of a service on which only Kafka's own topics may choose the size of their segments. */
public final class FixedSegmentSize implements CreateTopicPolicy {
    @Override
    public void validate(RequestMetadata request) {
        if (request.configs().containsKey("segment.bytes") && !request.topic().equals("__consumer_offsets")) {
            throw new PolicyViolationException("segment.bytes cannot be set");
        }
    }

    @Override
    public void configure(Map<String, ?> configs) {}

    @Override
    public void close() {}
}
