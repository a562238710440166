//! The principals of client certificates, against the JDK that Kafka takes them from.
use tidemark_net::tls::principal_field::PrincipalField;

use crate::support::kafka::jvm;
use crate::support::peers;
use crate::support::process::Start;
use crate::support::temp::TempDir;

/// Subjects as OpenSSL takes them, the least specific part first, each with its common name.
const SUBJECTS: &[(&str, &str)] = &[
    ("/O=Example/CN=billing", "billing"),
    ("/DC=corp/CN=Users/CN=alice", "alice"),
    (
        "/C=DE/ST=Berlin/L=Berlin/street=Weg 1/O=Shop/OU=a/OU=b/UID=7/CN=all",
        "all",
    ),
    ("/O=Example/CN=alice/emailAddress=alice@example.org", "alice"),
    (
        "/serialNumber=12/title=Dr/SN=Doe/GN=Jo/postalCode=1/dnQualifier=q/organizationIdentifier=x/CN=jo",
        "jo",
    ),
    ("/O=Example/UID=7+CN=several+OU=ops+emailAddress=a@b.c", "several"),
    (
        r#"/O=Doe, Inc./CN=a=b\+c<d>e#f;g"h\\i\/j"#,
        r#"a=b+c<d>e#f;g"h\i/j"#,
    ),
    ("/O=#1/OU=   /CN=  two  blanks  ", "  two  blanks  "),
    ("/O=\ra\tb\nc\u{7f}\r/CN=Jürgen 語 🙂", "Jürgen 語 🙂"),
];

#[test]
fn a_subject_is_named_as_in_java_and_a_common_name_is_the_most_specific() {
    let home = TempDir::new("principals");
    let files = Vec::from_iter((0..SUBJECTS.len()).map(|index| home.join(format!("{index}.der"))));
    for ((subject, _), file) in SUBJECTS.iter().zip(&files) {
        Start::new("openssl", "openssl")
            .args("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem".split(' '))
            .args([
                "-utf8",
                "-multivalue-rdn",
                "-subj",
                subject,
                "-outform",
                "DER",
                "-out",
            ])
            .arg(file)
            .directory(home.path())
            .run();
    }
    let source = peers::source("tests/compatibility/Subjects.java");
    let printed = jvm("subjects").arg(source).args(&files).run();
    assert_eq!(printed.lines().count(), SUBJECTS.len(), "{printed}");
    for (((_, common_name), file), line) in SUBJECTS.iter().zip(&files).zip(printed.lines()) {
        let bytes = (0..line.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&line[at..at + 2], 16).unwrap());
        let of_java = String::from_utf8(bytes.collect()).unwrap();
        let certificate = std::fs::read(file).unwrap();
        let principal = |field: PrincipalField| field.principal(&certificate).unwrap().to_string();
        assert_eq!(principal(PrincipalField::Dn), format!("User:{of_java}"));
        assert_eq!(principal(PrincipalField::Cn), format!("User:{common_name}"));
    }
}
