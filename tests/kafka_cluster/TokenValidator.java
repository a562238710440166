import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.security.MessageDigest;
import java.util.*;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.*;

/**
 * A broker's check of OAUTHBEARER. It takes the token of the tests' token server if the extension logicalCluster
 * is lkc-1, and a token for MSK whose signature it can compute from the tests' made-up secret.
 */
public class TokenValidator implements AuthenticateCallbackHandler {
    record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs)
            implements OAuthBearerToken {}

    @Override
    public void handle(Callback[] callbacks) {
        for (Callback callback : callbacks) {
            if (callback instanceof OAuthBearerValidatorCallback check) {
                String token = check.tokenValue();
                String user = token.equals("issued-t0ken") ? "oauth" : isSigned(token) ? "iam" : null;
                if (user == null) check.error("invalid_token", null, null);
                else check.token(new Token(token, Set.of(), System.currentTimeMillis() + 900_000, user, null));
            } else if (callback instanceof OAuthBearerExtensionsValidatorCallback check) {
                boolean isRight = "lkc-1".equals(check.inputExtensions().map().get("logicalCluster"));
                if (check.token().principalName().equals("oauth") && !isRight) check.error("logicalCluster", "is unknown");
            }
        }
    }

    static boolean isSigned(String token) {
        try {
            URI url = new URI(new String(Base64.getUrlDecoder().decode(token), UTF_8));
            TreeMap<String, String> query = new TreeMap<>();
            for (String pair : url.getRawQuery().split("&")) query.put(pair.split("=")[0], pair.split("=")[1]);
            String signature = query.remove("X-Amz-Signature");
            if (query.remove("User-Agent") == null || !query.get("Action").equals("kafka-cluster%3AConnect")) return false;
            StringJoiner signed = new StringJoiner("&");
            query.forEach((name, value) -> signed.add(name + "=" + value));
            String time = query.get("X-Amz-Date");
            String scope = time.substring(0, 8) + "/eu-west-1/kafka-cluster/aws4_request";
            String request = "GET\n/\n" + signed + "\nhost:kafka.eu-west-1.amazonaws.com\n\nhost\n" + sha256("");
            byte[] key = "AWS4made-up-s3cret".getBytes(UTF_8);
            for (String part : scope.split("/")) key = hmac(key, part);
            byte[] expected = hmac(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + sha256(request));
            return HexFormat.of().formatHex(expected).equals(signature);
        } catch (Exception malformed) {
            return false;
        }
    }

    static String sha256(String text) throws Exception {
        return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8)));
    }

    static byte[] hmac(byte[] key, String text) throws Exception {
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(key, "HmacSHA256"));
        return mac.doFinal(text.getBytes(UTF_8));
    }

    @Override
    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {}

    @Override
    public void close() {}
}
