//! Addresses of brokers, as Kafka's tools and kcat take them.
use tidemark_core::text::shortened;

/// The port of an address that has none, as in librdkafka.
const DEFAULT_PORT: u16 = 9092;

/// The addresses in a list such as `SASL_SSL://a:9093, [::1]:9092,`, each as `host:port`. As in Kafka's tools,
/// the name of a listener before `://` means nothing.
///
/// # Errors
/// Which address is invalid, or that there is none.
pub fn bootstrap_addresses(list: &str) -> Result<Vec<String>, String> {
    let entries = list.split(|character: char| character == ',' || character.is_whitespace());
    let addresses = entries.filter(|entry| !entry.is_empty()).map(parse);
    let addresses: Vec<_> = addresses.collect::<Result<_, _>>()?;
    if addresses.is_empty() {
        return Err("there is no bootstrap address; write HOST:PORT, such as localhost:9092".to_owned());
    }
    Ok(addresses)
}

fn parse(entry: &str) -> Result<String, String> {
    if entry.contains('@') {
        // Not quoted: it may hold a password.
        return Err(
            "a bootstrap address cannot hold credentials; write HOST:PORT, and put them into the client \
                    properties"
                .to_owned(),
        );
    }
    let invalid = |problem: &str| {
        let entry = shortened(entry);
        format!("the bootstrap address \"{entry}\" {problem}; write HOST:PORT, such as localhost:9092")
    };
    let rest = entry
        .split_once("://")
        .map_or(entry, |(_, rest)| rest)
        .trim_end_matches('/');
    let (host, port) = match rest.rsplit_once(':') {
        Some((host, port)) if !rest.ends_with(']') => (host, port.parse().ok().filter(|port| *port > 0)),
        _ => (rest, Some(DEFAULT_PORT)),
    };
    let port = port.ok_or_else(|| invalid("has no port from 1 to 65535"))?;
    let host = without_brackets(host);
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-._:%".contains(character);
    if rest.is_empty() || !host.chars().all(is_allowed) {
        return Err(invalid("has no valid host"));
    }
    Ok(address(
        if host.is_empty() { "localhost" } else { host },
        port.into(),
    ))
}

fn without_brackets(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

/// `host:port`, with brackets around an IPv6 address.
pub(super) fn address(host: &str, port: i32) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// The host of `host:port`.
pub(super) fn host_of(address: &str) -> &str {
    without_brackets(address.rsplit_once(':').map_or(address, |(host, _)| host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_as_kafkas_tools_take_them() {
        for (list, expected) in [
            ("a:1, b:2,", "a:1 b:2"),
            (
                "SASL_SSL://kafka_1.example:9093 PLAINTEXT://b:2/",
                "kafka_1.example:9093 b:2",
            ),
            (
                "[::1]:9092,::1:9093,[fe80::1%2]",
                "[::1]:9092 [::1]:9093 [fe80::1%2]:9092",
            ),
            (":9092,kafka", "localhost:9092 kafka:9092"),
        ] {
            assert_eq!(bootstrap_addresses(list).unwrap().join(" "), expected);
        }
        for (list, expected) in [
            (" , ", "there is no bootstrap address"),
            ("a:1,b:70000", "\"b:70000\" has no port from 1 to 65535"),
            ("a:", "has no port"),
            ("a;b:1", "has no valid host"),
            ("ssl://", "has no valid host"),
            ("alice:s3cret@a:1", "cannot hold credentials"),
        ] {
            let error = bootstrap_addresses(list).unwrap_err();
            assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
        }
    }
}
