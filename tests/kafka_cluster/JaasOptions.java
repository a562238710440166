import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;

/**
 * What Kafka's client makes of sasl.jaas.config in the files 0 to COUNT - 1 of a folder. For each it prints username
 * and password in hex and the number of other options, or "invalid".
 */
public class JaasOptions {
    public static void main(String[] arguments) throws Exception {
        for (int number = 0; number < Integer.parseInt(arguments[1]); number++) {
            Properties properties = new Properties();
            try (var file = Files.newInputStream(Path.of(arguments[0], "" + number))) {
                properties.load(file);
            }
            System.out.println("entry " + read(properties.getProperty("sasl.jaas.config").trim()));
        }
    }

    static String read(String text) {
        Map<String, ?> options;
        try {
            JaasContext context = JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(text)));
            options = context.configurationEntries().get(0).getOptions();
        } catch (RuntimeException rejected) {
            return "invalid";
        }
        // A number or a sign in the place of a name is read as null.
        if (options.containsKey(null) || !options.keySet().containsAll(Set.of("username", "password"))) return "invalid";
        return hex(options.get("username")) + " " + hex(options.get("password")) + " " + (options.size() - 2);
    }

    static String hex(Object value) {
        return HexFormat.of().formatHex(value.toString().getBytes(UTF_8));
    }
}
