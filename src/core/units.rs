//! Durations and sizes as people write them, read exactly.
//!
//! A value is a whole number, alone or with one unit. No floats, no rounding, no second unit: what cannot be
//! represented as a 64-bit count of milliseconds or bytes is refused, never approximated.
use thiserror::Error;

pub const MINUTE_MS: i64 = 60_000;
pub const HOUR_MS: i64 = 60 * MINUTE_MS;
pub const DAY_MS: i64 = 24 * HOUR_MS;

/// The next multiple of `step` from a `value` on that is not negative.
pub fn rounded_up(value: i64, step: i64) -> i64 {
    value.saturating_add(step - 1) / step * step
}

/// Why a duration or a size could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum InvalidUnit {
    #[error("is empty")]
    Empty,
    /// The text before the unit is not a whole number.
    #[error("is not a whole number{}", hint(.meant))]
    NotWhole {
        /// What to write instead, where that is clear.
        meant: Option<String>,
    },
    /// A zero that YAML 1.1 reads as the mark of an octal number, and YAML 1.2 does not.
    #[error("begins with a zero, which some read as octal{}", hint(.meant))]
    LeadingZero {
        /// What to write instead, where that is clear.
        meant: Option<String>,
    },
    /// The letters after the number are no unit of this kind.
    #[error("has the unknown unit {unit:?}{}", hint(.meant))]
    UnknownUnit {
        unit: String,
        /// What to write instead, where that is clear.
        meant: Option<String>,
    },
    /// The value does not fit in 64 bits.
    #[error("is more than 9223372036854775807 {in_units}")]
    Overflow {
        /// `ms` or `bytes`.
        in_units: &'static str,
    },
    /// A negative number with a unit; only a bare -1 has a meaning.
    #[error("is negative with a unit; -1 alone means no limit")]
    NegativeUnit,
}

fn hint(meant: &Option<String>) -> String {
    meant
        .as_ref()
        .map_or_else(String::new, |meant| format!("; write {meant}"))
}

/// The units of a duration, longest first where one is the prefix of another, in milliseconds.
pub const DURATION_UNITS: &[(&str, i64)] = &[
    ("ms", 1),
    ("s", 1_000),
    ("m", 60_000),
    ("h", 3_600_000),
    ("d", 86_400_000),
    ("w", 604_800_000),
];

/// The units of a size, in bytes. Binary units end in `i`, decimal ones do not, as in Kubernetes quantities.
pub const SIZE_UNITS: &[(&str, i64)] = &[
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("Pi", 1 << 50),
    ("k", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
    ("P", 1_000_000_000_000_000),
];

/// Reads a duration: `7d`, `36h`, `90s`, `500ms`, `5m`, `2w`, or a whole number of milliseconds, which may be
/// negative.
///
/// # Errors
/// [`InvalidUnit`], whose text follows the field and the value as written.
pub fn parse_duration_ms(text: &str) -> Result<i64, InvalidUnit> {
    parse(text, DURATION_UNITS, "ms", |text| {
        months(text).or_else(|| Some(show_duration_ms(meant(text, long_duration)?)))
    })
}

/// The hint for `1M` or `3 months`. `M` is a month to some and a minute to others, and the wrong guess deletes
/// a month of records.
fn months(text: &str) -> Option<String> {
    let (count, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let count: i64 = count.parse().ok()?;
    let days = count.checked_mul(30)?;
    match (unit.trim(), count) {
        ("M", 1) => Some("30d for a month, 1m for a minute".to_owned()),
        ("M", _) => Some(format!(
            "{days}d for {count} months, {count}m for {count} minutes"
        )),
        ("mo" | "month" | "months", _) => Some(format!("{days}d")),
        _ => None,
    }
}

/// Reads a size: `2Gi`, `256Mi`, `1G`, `10k`, or a whole number of bytes, which may be negative.
///
/// # Errors
/// [`InvalidUnit`], whose text follows the field and the value as written.
pub fn parse_bytes(text: &str) -> Result<i64, InvalidUnit> {
    parse(text, SIZE_UNITS, "bytes", |text| {
        Some(show_bytes(meant(text, long_size)?))
    })
}

/// Reads a whole number without a unit, which may be negative.
///
/// # Errors
/// [`InvalidUnit`], whose text follows the field and the value as written.
pub(crate) fn parse_count(text: &str) -> Result<i64, InvalidUnit> {
    parse(text, &[], "", |text| {
        Some(meant(text, |unit| unit.is_empty().then_some(1))?.to_string())
    })
}

fn parse(
    text: &str,
    units: &[(&str, i64)],
    in_units: &'static str,
    meant: impl Fn(&str) -> Option<String>,
) -> Result<i64, InvalidUnit> {
    if text.is_empty() {
        return Err(InvalidUnit::Empty);
    }
    let unsigned = text.strip_prefix('-');
    let (negative, unsigned) = (unsigned.is_some(), unsigned.unwrap_or(text));
    let end = unsigned
        .bytes()
        .position(|byte| !byte.is_ascii_digit())
        .unwrap_or(unsigned.len());
    let (digits, unit) = unsigned.split_at(end);
    if digits.is_empty() || unit.starts_with(|c: char| !c.is_alphabetic()) || is_exponent(unit) {
        return Err(InvalidUnit::NotWhole { meant: meant(text) });
    }
    let factor = match units.iter().find(|(name, _)| *name == unit) {
        _ if unit.is_empty() => 1,
        Some((_, factor)) => *factor,
        None => {
            let unit = crate::text::shortened(unit);
            return Err(InvalidUnit::UnknownUnit {
                unit,
                meant: meant(text),
            });
        }
    };
    if digits.len() > 1 && digits.starts_with('0') {
        return Err(InvalidUnit::LeadingZero { meant: meant(text) });
    }
    if negative && !unit.is_empty() {
        return Err(InvalidUnit::NegativeUnit);
    }
    let sign = if negative { "-" } else { "" };
    format!("{sign}{digits}")
        .parse::<i64>()
        .ok()
        .and_then(|value| value.checked_mul(factor))
        .ok_or(InvalidUnit::Overflow { in_units })
}

/// `e8`, as in scientific notation.
fn is_exponent(unit: &str) -> bool {
    unit.strip_prefix(['e', 'E'])
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '-')))
}

/// The value of `7days`, `1.5d`, `1h30m`, `100MB` or `6e8`, for a hint; only exact values are suggested.
fn meant(text: &str, factor_of: impl Fn(&str) -> Option<i64>) -> Option<i64> {
    const LONGEST: usize = 40;
    let mut rest = text.trim();
    if rest.len() > LONGEST {
        return None;
    }
    let mut sum: i128 = 0;
    while !rest.is_empty() {
        let digit = |c: char| c.is_ascii_digit() || matches!(c, '.' | '_');
        let end = rest.find(|c: char| !digit(c)).unwrap_or(rest.len());
        let (number, after) = rest
            .split_at_checked(end)
            .filter(|(number, _)| !number.is_empty())?;
        let (exponent, after) = if is_exponent(after) {
            let after = after.get(1..)?.trim_start_matches('+');
            let end = after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
            (after.get(..end)?.parse::<u32>().ok()?, after.get(end..)?)
        } else {
            (0, after)
        };
        let end = after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len());
        let (unit, next) = after.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = format!("{whole}{fraction}").replace('_', "");
        let scaled = digits.parse::<i128>().ok()?;
        let scaled = scaled
            .checked_mul(i128::from(factor_of(unit.trim())?))?
            .checked_mul(10_i128.checked_pow(exponent)?)?;
        let divisor = 10_i128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
        sum = sum.checked_add((scaled % divisor == 0).then_some(scaled / divisor)?)?;
        rest = next;
    }
    i64::try_from(sum).ok()
}

/// The units of time as people write them.
fn long_duration(unit: &str) -> Option<i64> {
    Some(match unit.to_lowercase().as_str() {
        "" | "ms" | "msec" | "millis" | "milliseconds" => 1,
        "s" | "sec" | "secs" | "second" | "seconds" => 1_000,
        "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        "w" | "week" | "weeks" => 604_800_000,
        _ => return None,
    })
}

/// The units of size as people write them.
fn long_size(unit: &str) -> Option<i64> {
    let unit = unit.to_lowercase();
    let unit = unit
        .trim_end_matches("bytes")
        .trim_end_matches("byte")
        .trim_end_matches('b')
        .trim_end();
    let known = SIZE_UNITS.iter().find(|(name, _)| name.to_lowercase() == unit);
    known.map(|(_, factor)| *factor).or(unit.is_empty().then_some(1))
}

/// A duration for people: the largest unit that divides it exactly (`7d`, `90m`, `1500ms`); negative is
/// `unlimited`.
pub fn show_duration_ms(ms: i64) -> String {
    show(ms, &DURATION_UNITS[..DURATION_UNITS.len() - 1], "ms")
}

/// A limit by age for people. One that a clamp has computed is truncated to minutes: `~5d 31m`. Commands and manifests
/// need [`show_duration_ms`].
pub fn show_limit_ms(ms: i64) -> String {
    // Somebody who meant seconds has written a multiple of an hour's, and has to recognise it.
    let is_written = ms % 1_000 == 0 || ms % 3_600 == 0 || ms == i64::MAX;
    if ms < MINUTE_MS || is_written {
        return show_duration_ms(ms);
    }
    let parts = [ms - ms % DAY_MS, ms % DAY_MS - ms % MINUTE_MS].into_iter();
    let parts = Vec::from_iter(parts.filter(|part| *part > 0).map(about_duration_ms));
    format!("~{}", parts.join(" "))
}

/// A limit by age before and after a change, exact where both would look alike.
pub fn show_limit_change_ms(from_ms: i64, to_ms: i64) -> [String; 2] {
    match [from_ms, to_ms].map(show_limit_ms) {
        [from, to] if from == to => [from_ms, to_ms].map(show_duration_ms),
        shown => shown,
    }
}

/// A size for people: the largest binary unit that divides it exactly, else the largest decimal one, else
/// bytes; negative is `unlimited`.
pub fn show_bytes(bytes: i64) -> String {
    let binary = &SIZE_UNITS[..5];
    let decimal = &SIZE_UNITS[5..];
    match largest(bytes, binary).or_else(|| largest(bytes, decimal)) {
        _ if bytes < 0 => "unlimited".to_owned(),
        Some(shown) => shown,
        None => bytes.to_string(),
    }
}

fn show(value: i64, units: &[(&str, i64)], base: &str) -> String {
    if value < 0 {
        return "unlimited".to_owned();
    }
    largest(value, units).unwrap_or_else(|| format!("{value}{base}"))
}

fn largest(value: i64, units: &[(&str, i64)]) -> Option<String> {
    if value <= 0 {
        return None;
    }
    let (name, factor) = units.iter().rev().find(|(_, factor)| value % factor == 0)?;
    Some(format!("{}{name}", value / factor))
}

/// A computed duration as text, truncated to its two largest units: `3d 4h`, `59s`.
pub fn about_duration_ms(ms: i64) -> String {
    let seconds = ms.max(0) / 1000;
    let parts = [
        (seconds / 86_400, "d"),
        (seconds / 3_600 % 24, "h"),
        (seconds / 60 % 60, "m"),
        (seconds % 60, "s"),
    ];
    let first = parts
        .iter()
        .position(|(count, _)| *count > 0)
        .unwrap_or(parts.len() - 1);
    let shown = parts.iter().skip(first).take(2);
    let shown: Vec<String> = shown
        .enumerate()
        .filter(|(place, (count, _))| *place == 0 || *count > 0)
        .map(|(_, (count, unit))| format!("{count}{unit}"))
        .collect();
    shown.join(" ")
}

/// A computed size as text, rounded: `1.4 GiB`.
pub fn about_bytes(bytes: i64) -> String {
    let names = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
    let mut scaled = bytes;
    let mut tenths = 0;
    let mut index = 0;
    while scaled >= 1024 && index + 1 < names.len() {
        tenths = (scaled % 1024) * 10 / 1024;
        scaled /= 1024;
        index += 1;
    }
    let name = names.get(index).copied().unwrap_or("B");
    if index == 0 || scaled >= 100 {
        format!("{scaled} {name}")
    } else {
        format!("{scaled}.{tenths} {name}")
    }
}

/// `value × numerator / denominator`, saturating; a denominator below 1 counts as 1.
pub fn scaled(value: i64, numerator: i64, denominator: i64) -> i64 {
    let scaled = i128::from(value) * i128::from(numerator) / i128::from(denominator.max(1));
    i64::try_from(scaled).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
