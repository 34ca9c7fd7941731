//! Turns the address of a node, as people type or paste it, into the base URL of its API.

use std::net::IpAddr;

const SCHEMES: [&str; 2] = ["http://", "https://"];
/// What a browser shows after the base URL: the explorer's page, or a document of the API.
const PAGES: [&str; 3] = ["/index.html", "/openapi.json", api_types::paths::STATUS];

/// Whether a text is the address of a node rather than its name: an HTTP URL, or `HOST:PORT`
/// without a scheme.
///
/// ```
/// assert!(client::is_node_address("localhost:26001"));
/// assert!(!client::is_node_address("node0"));
/// ```
pub fn is_node_address(text: &str) -> bool {
    let text = text.trim();
    let authority = text.split(['/', '?', '#']).next().unwrap_or_default();
    let has_port = |(host, port): (&str, &str)| is_host(host) && port.parse::<u16>().is_ok();
    split_scheme(text).is_some() || authority.rsplit_once(':').is_some_and(has_port)
}

fn is_host(text: &str) -> bool {
    let in_brackets = text.strip_prefix('[').and_then(|ip| ip.strip_suffix(']'));
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    match in_brackets {
        Some(ip) => ip.parse::<IpAddr>().is_ok(),
        None => !text.is_empty() && text.chars().all(is_allowed),
    }
}

fn split_scheme(text: &str) -> Option<(&'static str, &str)> {
    SCHEMES.into_iter().find_map(|scheme| {
        let (start, rest) = text.split_at_checked(scheme.len())?;
        start.eq_ignore_ascii_case(scheme).then_some((scheme, rest))
    })
}

/// The URL that the API's paths are appended to. The path prefix of a proxy stays.
pub(crate) fn base_url(address: &str) -> String {
    let address = address.trim();
    let address = address.split(['?', '#']).next().unwrap_or_default();
    let (scheme, rest) = match split_scheme(address) {
        Some(parts) => parts,
        // The first request reports the unknown scheme.
        None if address.contains("://") => ("", address),
        None => ("http://", address),
    };
    let page = PAGES.into_iter().find_map(|page| rest.strip_suffix(page));
    format!("{scheme}{}", page.unwrap_or(rest).trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Client;

    #[test]
    fn typed_and_pasted_addresses_lead_to_the_api() {
        for (typed, url) in [
            ("localhost:26001", "http://localhost:26001"),
            (" 127.0.0.1:26001/\n", "http://127.0.0.1:26001"),
            ("[::1]:26001", "http://[::1]:26001"),
            ("HTTP://a:1/#/blocks/7", "http://a:1"),
            ("a:1/index.html?x=1#/", "http://a:1"),
            ("http://a:1/v1/status", "http://a:1"),
            ("https://a/Chain/index.html#/", "https://a/Chain"),
            ("https://a/chain/", "https://a/chain"),
        ] {
            assert!(is_node_address(typed), "{typed}");
            assert_eq!(Client::new("n", typed).url(), url);
        }
    }

    #[test]
    fn names_and_files_are_no_addresses() {
        for text in ["node0", "", ":1", "a:", "a:99999", "./a:1", "s3://b/a:1"] {
            assert!(!is_node_address(text), "{text}");
        }
    }
}
