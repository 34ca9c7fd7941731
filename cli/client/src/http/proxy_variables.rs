//! Chooses the proxy for a URL from the environment, by the rules that curl and Go share.
//!
//! ureq's own choice ignores the URL's scheme, and knows neither subdomains nor networks in
//! `NO_PROXY`.

use crate::{Error, ErrorKind, Result};
use std::net::IpAddr;
use ureq::{Proxy, ProxyProtocol, http::Uri};

/// The proxy for this URL. `variable` looks up a variable of the environment.
///
/// # Errors
/// If the variable that applies does not name an HTTP proxy.
pub(super) fn proxy_for(
    url: &Uri,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Proxy>> {
    let find = |name: &str| {
        let mut spellings = [name.to_owned(), name.to_ascii_uppercase()].into_iter();
        spellings.find_map(|name| {
            let value = variable(&name).filter(|value| !value.trim().is_empty())?;
            Some((name, value))
        })
    };
    let (own, default_port) = match url.scheme_str() {
        Some("https") => ("https_proxy", 443),
        _ => ("http_proxy", 80),
    };
    let Some((name, value)) = find(own).or_else(|| find("all_proxy")) else {
        return Ok(None);
    };
    let host = bare_host(url.host().unwrap_or_default());
    let port = url.port_u16().unwrap_or(default_port);
    let (_, exceptions) = find("no_proxy").unwrap_or_default();
    let mut exceptions = exceptions.split([',', ' ']);
    if is_this_machine(&host) || exceptions.any(|entry| covers(entry, &host, port)) {
        return Ok(None);
    }
    let is_http = |p: &Proxy| matches!(p.protocol(), ProxyProtocol::Http | ProxyProtocol::Https);
    let proxy = Proxy::new(value.trim()).ok().filter(is_http);
    proxy.map(Some).ok_or_else(|| {
        // The value can have a password.
        let message = format!("cannot reach {host}: {name} is not the URL of an HTTP proxy");
        let help = format!("write http://HOST:PORT (not SOCKS), or add {host} to NO_PROXY");
        Error::new(ErrorKind::Unreachable, "unreachable", message).help(help)
    })
}

fn bare_host(host: &str) -> String {
    host.trim_matches(['[', ']', '.']).to_ascii_lowercase()
}

fn is_this_machine(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().is_loopback() || ip.is_unspecified(),
        Err(_) => is_in_domain(host, "localhost"),
    }
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    let start = host.strip_suffix(domain);
    !domain.is_empty() && start.is_some_and(|start| start.is_empty() || start.ends_with('.'))
}

/// Whether an entry of `NO_PROXY` covers a host: `*`, a network, or an address or a domain with an
/// optional port.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    if let Some((network, bits)) = entry.split_once('/') {
        return is_in_network(host, network, bits).unwrap_or(false);
    }
    let name = match entry.rsplit_once(':') {
        Some((name, only)) if entry.parse::<IpAddr>().is_err() && !entry.ends_with(']') => {
            if only.parse() != Ok(port) {
                return false;
            }
            name
        }
        _ => entry,
    };
    let domain = bare_host(name.trim_start_matches('*'));
    name == "*"
        || match host.parse::<IpAddr>() {
            Ok(ip) => domain.parse() == Ok(ip),
            Err(_) => is_in_domain(host, &domain),
        }
}

fn is_in_network(host: &str, network: &str, bits: &str) -> Option<bool> {
    let same_bits = match (host.parse().ok()?, network.parse().ok()?) {
        (IpAddr::V4(a), IpAddr::V4(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        (IpAddr::V6(a), IpAddr::V6(b)) => (a.to_bits() ^ b.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(same_bits >= bits.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(url: &str, variables: &[(&str, &str)]) -> Result<Option<String>> {
        let variable = |name: &str| {
            let found = variables.iter().find(|(other, _)| *other == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        let proxy = proxy_for(&url.parse().unwrap(), variable)?;
        Ok(proxy.map(|proxy| proxy.host().to_owned()))
    }

    #[test]
    fn the_scheme_chooses_the_variable() {
        let all = [
            ("https_proxy", "lower:1"),
            ("HTTPS_PROXY", "http://upper:1"),
            ("http_proxy", ""),
            ("ALL_PROXY", "http://all:1"),
        ];
        let host = |url, variables| chosen(url, variables).unwrap();
        assert_eq!(host("https://a.test", &all).unwrap(), "lower");
        assert_eq!(host("https://a.test", &all[1..]).unwrap(), "upper");
        assert_eq!(host("http://a.test", &all).unwrap(), "all");
        assert_eq!(host("http://a.test", &all[..3]), None);
    }

    #[test]
    fn this_machine_and_the_exceptions_are_reached_directly() {
        for (url, exceptions, is_direct) in [
            ("http://localhost:1", "", true),
            ("http://127.0.0.2:1", "", true),
            ("http://[::1]:1", "", true),
            ("http://0.0.0.0:1", "", true),
            ("http://a.test", ",", false),
            ("http://a.test", "*", true),
            ("http://b.A.test", "x.test, a.test", true),
            ("http://a.test", ".a.test", true),
            ("http://b.a.test", "*.a.test", true),
            ("http://ba.test", "a.test", false),
            ("https://a.test", "a.test:443", true),
            ("http://a.test", "a.test:443", false),
            ("http://192.0.2.7", "192.0.2.0/24", true),
            ("http://192.0.2.7", "192.0.2.128/25,2.7,::/0", false),
            ("http://[2001:db8::1]", "2001:db8::/32", true),
            ("http://[2001:db8::1]", "2001:db8::1", true),
            ("http://[2001:db8::1]:5", "[2001:db8::1]:5", true),
        ] {
            let proxy = chosen(url, &[("all_proxy", "p:1"), ("NO_PROXY", exceptions)]);
            assert_eq!(proxy.unwrap().is_none(), is_direct, "{url} {exceptions}");
        }
    }

    #[test]
    fn a_proxy_that_cannot_be_used_is_not_passed_by() {
        for value in ["socks5://me:secret@p:1", "http://me:secret@ p"] {
            let error = chosen("https://a.test", &[("ALL_PROXY", value)]).unwrap_err();
            assert!(error.message.contains("ALL_PROXY") && !error.message.contains("secret"));
        }
    }
}
