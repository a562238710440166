//! Suggestions for misspelt names.

/// The longest name that gets a suggestion.
const LONGEST: usize = 100;

/// The nearest known name: another spelling (underscores, camel case), or one with at most two typing errors.
pub fn meant<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > LONGEST {
        return None;
    }
    let asked = plain(name);
    known
        .into_iter()
        .map(|other| (strsim::osa_distance(&asked, &plain(other)), other))
        .min()
        .filter(|(distance, other)| *distance <= 2 && *distance < other.len() / 2)
        .map(|(_, other)| other)
}

fn plain(name: &str) -> String {
    name.chars()
        .filter(char::is_ascii_alphanumeric)
        .map(|c| c.to_ascii_lowercase())
        .collect()
}
