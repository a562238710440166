//! Kafka's error codes: those of the protocol crate, which has all of Apache Kafka 4.4.
//!
//! Log and engine have errors of their own, which `tidemark_broker::api_error` maps to codes in exhaustive
//! matches.
pub use kafka_protocol::ResponseError as ErrorCode;

/// The number that goes over the wire; 0 is none.
pub fn number(error: Option<ErrorCode>) -> i16 {
    error.map_or(0, |error| error.code())
}

/// The error with this number, if Kafka 4.4 has it.
pub fn known(number: i16) -> Option<ErrorCode> {
    ErrorCode::try_from_code(number).filter(|error| !matches!(error, ErrorCode::Unknown(_)))
}

/// Name and number as Kafka's tools print them, such as `OFFSET_OUT_OF_RANGE (1)`.
pub fn describe(number: i16) -> String {
    let Some(error) = known(number) else {
        return format!("Kafka error {number}");
    };
    let mut name = String::new();
    for char in error.to_string().chars() {
        if char.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(char.to_ascii_uppercase());
    }
    format!("{name} ({number})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_of_kafka_has_a_name() {
        let unnamed: Vec<i16> = (-1..=133).filter(|number| known(*number).is_none()).collect();
        assert_eq!(unnamed, [0]);
        assert_eq!(describe(1), "OFFSET_OUT_OF_RANGE (1)");
        assert_eq!(describe(-1), "UNKNOWN_SERVER_ERROR (-1)");
        assert_eq!(describe(9_999), "Kafka error 9999");
        assert_eq!(number(Some(ErrorCode::InvalidRequest)), 42);
    }
}
