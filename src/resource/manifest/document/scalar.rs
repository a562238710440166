//! What `kubectl` makes of a value without quotes: YAML 1.1 as `go-yaml` 2 resolves it, then JSON.
use serde_json::{Number, Value as Json};

pub fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// The value, unless it is text.
pub fn resolve(text: &str) -> Option<Json> {
    match text {
        _ if is_null(text) => Some(Json::Null),
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" | "y" | "Y" | "on" | "On" | "ON" => {
            Some(true.into())
        }
        "false" | "False" | "FALSE" | "no" | "No" | "NO" | "n" | "N" | "off" | "Off" | "OFF" => {
            Some(false.into())
        }
        _ if text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.'))
            && !text.starts_with("._") =>
        {
            let number = text.replace('_', "");
            integer(&number).or_else(|| float(&number)).map(Json::Number)
        }
        _ => None,
    }
}

/// Infinity or not a number, which JSON does not have.
pub(crate) fn is_not_finite(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    matches!(unsigned, ".inf" | ".Inf" | ".INF") || matches!(text, ".nan" | ".NaN" | ".NAN")
}

/// Whether it looks like a decimal number and is another one.
pub(crate) fn is_octal(text: &str) -> bool {
    if !text.trim_start_matches(['+', '-']).starts_with('0') {
        return false;
    }
    let number = text.replace('_', "");
    match (number.parse::<i64>(), integer(&number)) {
        (Ok(decimal), Some(read)) => read.as_i64() != Some(decimal),
        _ => false,
    }
}

/// As Go's `strconv.ParseInt` with base 0.
fn integer(text: &str) -> Option<Number> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x" | "0X", digits)) => (16, digits),
        Some(("0o" | "0O", digits)) => (8, digits),
        Some(("0b" | "0B", digits)) => (2, digits),
        _ if unsigned.starts_with('0') => (8, unsigned),
        _ => (10, unsigned),
    };
    if digits.starts_with('+') {
        return None;
    }
    let magnitude = i128::from(u64::from_str_radix(digits, radix).ok()?);
    Number::from_i128(if text.starts_with('-') {
        -magnitude
    } else {
        magnitude
    })
}

/// A float without a fraction is written into JSON as an integer: Helm's `2.592e+09` is 2592000000.
fn float(text: &str) -> Option<Number> {
    let is_decimal = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    let float: f64 = text.parse().ok().filter(|_| is_decimal)?;
    let whole = float.to_string().parse::<i64>();
    whole.map(Number::from).ok().or_else(|| Number::from_f64(float))
}
