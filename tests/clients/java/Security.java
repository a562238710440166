import java.util.Properties;

/** TLS and SASL as the environment asks for them; ../adapter.rs lists the variables. */
final class Security {
    private static final String MODULES = "org.apache.kafka.common.security.";

    static void configure(Properties settings) {
        String authorities = System.getenv("KAFKA_TLS_CA");
        String certificate = System.getenv("KAFKA_TLS_CLIENT");
        String mechanism = System.getenv("KAFKA_SASL_MECHANISM");
        settings.put("security.protocol", (mechanism == null ? "" : "SASL_") + (authorities == null ? "PLAINTEXT" : "SSL"));
        if (authorities != null) {
            settings.put("ssl.truststore.type", "PEM");
            settings.put("ssl.truststore.location", authorities);
        }
        if (certificate != null) {
            settings.put("ssl.keystore.type", "PEM");
            settings.put("ssl.keystore.location", certificate);
        }
        if (mechanism != null) {
            sasl(settings, mechanism);
        }
    }

    private static void sasl(Properties settings, String mechanism) {
        settings.put("sasl.mechanism", mechanism);
        if (mechanism.equals("OAUTHBEARER")) {
            String url = "file://" + System.getenv("KAFKA_SASL_TOKEN_FILE");
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            settings.put("sasl.oauthbearer.token.endpoint.url", url);
            settings.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
            settings.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;");
            return;
        }
        String module = MODULES + (mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
        settings.put("sasl.jaas.config", "%s required username=\"%s\" password=\"%s\";"
                .formatted(module, System.getenv("KAFKA_SASL_USERNAME"), System.getenv("KAFKA_SASL_PASSWORD")));
    }
}
