//! What every HTTP listener asks of a request: that it carries the token, and that no page of another site
//! makes a browser send it.
use std::net::{IpAddr, SocketAddr};

use axum::http::header::{AUTHORIZATION, HOST, HeaderName, ORIGIN};
use axum::http::{HeaderMap, Method};
use subtle::ConstantTimeEq;

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

/// Whether the request carries `token` as its bearer token (RFC 6750).
pub fn has_token(headers: &HeaderMap, token: &str) -> bool {
    let given = text(headers, AUTHORIZATION).and_then(|value| value.split_once(' '));
    given.is_some_and(|(scheme, given)| scheme.eq_ignore_ascii_case("bearer") && is_same(given.trim(), token))
}

/// Compares in constant time.
pub fn is_same(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}

/// Whether the host of a URL is this machine: `localhost`, or a loopback address with or without brackets.
pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

/// Whether `authority` names this machine, or one of `hosts`.
fn is_ours(authority: &str, hosts: &[String]) -> bool {
    let host = match authority.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_string(),
        Err(_) => match authority.rsplit_once(':') {
            Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host.to_owned(),
            _ => authority.to_owned(),
        },
    };
    is_loopback(&host) || hosts.iter().any(|known| known.eq_ignore_ascii_case(&host))
}

/// Why a request is refused that a page of another site may have made: its host is a name that is not ours
/// (DNS rebinding), or the browser reports that it is from elsewhere.
pub fn foreign(headers: &HeaderMap) -> Option<&'static str> {
    refusal(headers, &[], false)
}

/// Why a request for a page that people open is refused as one that another site may have made. Such a page
/// has further `hosts`, and other sites may link to it.
pub fn foreign_to_page(method: &Method, headers: &HeaderMap, hosts: &[String]) -> Option<&'static str> {
    let mode = text(headers, HeaderName::from_static("sec-fetch-mode"));
    refusal(headers, hosts, method == Method::GET && mode == Some("navigate"))
}

fn refusal(headers: &HeaderMap, hosts: &[String], is_link: bool) -> Option<&'static str> {
    let host = text(headers, HOST).unwrap_or_default();
    if !is_ours(host, hosts) {
        return Some("this server does not accept this host name");
    }
    let same_origin = |origin: &str| origin.split_once("://").is_some_and(|(_, from)| from == host);
    let is_foreign = text(headers, HeaderName::from_static("sec-fetch-site")) == Some("cross-site")
        || text(headers, ORIGIN).is_some_and(|origin| !same_origin(origin));
    (is_foreign && !is_link).then_some("cross-site requests are refused")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let pair =
            |(name, value): &(&'static str, &str)| (HeaderName::from_static(name), value.parse().unwrap());
        pairs.iter().map(pair).collect()
    }

    #[test]
    fn only_the_whole_token_is_the_same() {
        let has = |value: &str| has_token(&headers(&[("authorization", value)]), "secret");
        assert!(has("Bearer secret") && has("bearer  secret"));
        for wrong in [
            "",
            "Bearer",
            "Bearer secre",
            "Bearer secretX",
            "Bearer Secret",
            "Basic secret",
        ] {
            assert!(!has(wrong), "{wrong}");
        }
    }

    #[test]
    fn only_our_hosts_are_served() {
        let hosts = ["console.example".to_owned()];
        for (host, is_ours) in [
            ("localhost:9099", true),
            ("127.0.0.1:9099", true),
            ("127.0.0.1", true),
            ("[::1]:9099", true),
            ("console.example", true),
            ("Console.Example:443", true),
            ("evil.example:9099", false),
            ("localhost.evil.example", false),
            ("10.0.0.1:9099", false),
            ("", false),
        ] {
            let refused = foreign_to_page(&Method::GET, &headers(&[("host", host)]), &hosts);
            assert_eq!(refused.is_none(), is_ours, "{host}");
        }
    }

    #[test]
    fn pages_of_other_sites_may_only_link_here() {
        let from = |method: Method, site: &str, mode: &str, origin: &str| {
            let host = ("host", "localhost:9099");
            let all = [
                host,
                ("sec-fetch-site", site),
                ("sec-fetch-mode", mode),
                ("origin", origin),
            ];
            let given: Vec<_> = all.into_iter().filter(|(_, value)| !value.is_empty()).collect();
            foreign_to_page(&method, &headers(&given), &[]).is_none()
        };
        assert!(from(Method::GET, "same-origin", "cors", "http://localhost:9099"));
        assert!(from(Method::GET, "cross-site", "navigate", ""), "a link");
        assert!(!from(Method::GET, "cross-site", "cors", ""));
        assert!(!from(Method::POST, "cross-site", "navigate", ""), "a form");
        assert!(!from(Method::POST, "", "", "http://evil.example"));
        assert!(!from(Method::POST, "", "", "null"));
    }
}
