//! What the image holds besides the binary.
use crate::support::peers;
use crate::support::shell::{Shell, ends_with};

/// Where `rustls-native-certs` looks.
const BUNDLE: &str = "etc/ssl/certs/ca-certificates.crt";

#[test]
fn the_image_has_the_public_cas() {
    let shell = Shell::new("image");
    // Any binary will do, and a small one is packed sooner.
    let build = format!(
        "{} --with-libraries --binary /bin/true",
        peers::source("deploy/image/build").display()
    );
    let bundle = |flags: &str| {
        shell.run(&format!(
            r#"{build} {flags} image.tar >&2
            layer=$(tar -xOf image.tar manifest.json | sed 's/.*"Layers":\["\([^"]*\)".*/\1/')
            tar -xOf image.tar "$layer" | tar -xO ./{BUNDLE}"#
        ))
    };
    let public = bundle("");
    let certificates = public
        .lines()
        .filter(|line| *line == "-----BEGIN CERTIFICATE-----");
    assert!(certificates.count() > 50, "{public}");

    let end = public.find("-----END").expect("a certificate");
    let own = format!("{}-----END CERTIFICATE-----\n", &public[..end]);
    std::fs::write(shell.join("own.pem"), &own).unwrap();
    assert_eq!(bundle("--ca-bundle own.pem"), own);
    let empty = shell.start(&format!("{build} --ca-bundle /dev/null image.tar"));
    ends_with(&empty, 1, "has no CA certificates").unwrap();

    let containerfile = std::fs::read_to_string(peers::source("deploy/image/Containerfile")).unwrap();
    assert!(containerfile.contains(&format!("COPY --from=build /{BUNDLE} /{BUNDLE}\n")));
}
