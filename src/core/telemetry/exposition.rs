//! The text formats in which metrics are scraped.
use http::HeaderMap;
use http::header::ACCEPT;
use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::registry::Registry;

/// What the `Accept` header of a scraper calls OpenMetrics.
const OPENMETRICS: &str = "application/openmetrics-text";

/// A text format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Exposition {
    /// Prometheus' own, version 0.0.4, which everything reads.
    #[default]
    Text,
    /// OpenMetrics 1.0.
    OpenMetrics,
}

impl Exposition {
    /// The format for a request with these headers: OpenMetrics only where `Accept` names it and does not
    /// prefer plain text.
    pub fn accepted(headers: &HeaderMap) -> Self {
        let accept = headers.get_all(ACCEPT).iter();
        let accept: Vec<&str> = accept.filter_map(|value| value.to_str().ok()).collect();
        Self::preferred(&accept.join(","))
    }

    fn preferred(accept: &str) -> Self {
        let weight = |wanted: &str| {
            let weights = accept.split(',').filter_map(|range| {
                let mut parts = range.split(';').map(str::trim);
                let is_wanted = parts.next()?.eq_ignore_ascii_case(wanted);
                let weight = parts.find_map(|part| part.strip_prefix("q=")).unwrap_or("1");
                is_wanted.then(|| weight.parse::<f64>().unwrap_or(0.0))
            });
            weights.fold(0.0, f64::max)
        };
        let asked = weight(OPENMETRICS);
        if asked > 0.0 && asked >= weight("text/plain") {
            Self::OpenMetrics
        } else {
            Self::Text
        }
    }

    /// The media type of the text. As an `Accept` header it asks for this format.
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Text => prometheus_text::CONTENT_TYPE,
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }

    /// All metrics of a registry.
    pub fn encode(self, registry: &Registry) -> String {
        let mut all = String::new();
        let encoded = match self {
            Self::Text => prometheus_text::encode(&mut all, registry),
            Self::OpenMetrics => text::encode(&mut all, registry),
        };
        if encoded.is_err() {
            // Writing to a string does not fail. Half a page would look like series that have gone.
            all.clear();
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openmetrics_is_for_those_who_ask_for_it() {
        let prometheus = "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,\
                          application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;q=0.4,\
                          text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
        for (accept, expected) in [
            ("", Exposition::Text),
            ("*/*", Exposition::Text),
            ("text/html, text/plain;q=0.9, */*;q=0.8", Exposition::Text),
            ("application/openmetrics-text;q=0", Exposition::Text),
            ("text/plain, application/openmetrics-text;q=0.5", Exposition::Text),
            (prometheus, Exposition::OpenMetrics),
            (Exposition::OpenMetrics.media_type(), Exposition::OpenMetrics),
            (Exposition::Text.media_type(), Exposition::Text),
        ] {
            assert_eq!(Exposition::preferred(accept), expected, "{accept}");
        }
    }
}
