import java.io.FileInputStream;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.HexFormat;

/** Prints the name that Kafka gives the principal of each certificate, as UTF-8 in hexadecimal. */
public class Subjects {
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            try (var in = new FileInputStream(file)) {
                var certificate = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(in);
                String name = certificate.getSubjectX500Principal().getName();
                System.out.println(HexFormat.of().formatHex(name.getBytes(StandardCharsets.UTF_8)));
            }
        }
    }
}
