//! Decides which redirects a client follows: those that stay on the host and keep TLS.

use ureq::{
    Body,
    http::{Response, Uri, header},
};

/// The most redirects in a row.
pub(super) const REDIRECTS_MAX: usize = 5;

/// An answer that sends the client from one URL to another.
pub(super) struct Redirect {
    from: Uri,
    to: Uri,
    status: u16,
}

impl Redirect {
    /// `None` if this answer to a request for `url` is no redirect, or names no valid URL.
    pub fn of(url: &str, response: &Response<Body>) -> Option<Self> {
        let status = response.status().as_u16();
        if !matches!(status, 301..=303 | 307 | 308) {
            return None;
        }
        let location = response.headers().get(header::LOCATION)?.to_str().ok()?;
        Self::new(url, location, status)
    }

    fn new(url: &str, location: &str, status: u16) -> Option<Self> {
        let from: Uri = url.parse().ok()?;
        let (scheme, authority) = (from.scheme_str()?, from.authority()?);
        let before_path = location.split(['/', '?', '#']).next()?;
        let to = if before_path.contains(':') {
            location.to_owned()
        } else if location.starts_with("//") {
            format!("{scheme}:{location}")
        } else if location.starts_with('/') {
            format!("{scheme}://{authority}{location}")
        } else {
            let (folder, _) = from.path().rsplit_once('/')?;
            format!("{scheme}://{authority}{folder}/{location}")
        };
        let to = to.parse().ok()?;
        Some(Self { from, to, status })
    }

    pub fn target(&self) -> String {
        self.to.to_string()
    }

    fn schemes(&self) -> (Option<&str>, Option<&str>) {
        (self.from.scheme_str(), self.to.scheme_str())
    }

    pub fn may_be_followed(&self) -> bool {
        let hosts = self.from.host().zip(self.to.host());
        hosts.is_some_and(|(from, to)| from.eq_ignore_ascii_case(to))
            && matches!(
                self.schemes(),
                (_, Some("https")) | (Some("http"), Some("http"))
            )
    }

    /// Whether the server only insists on TLS. It then has not passed the request on.
    pub fn asks_for_tls(&self) -> bool {
        self.may_be_followed()
            && self.schemes() == (Some("http"), Some("https"))
            && self.from.path_and_query() == self.to.path_and_query()
            && self.status != 303
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_redirects_that_keep_the_host_and_tls_are_followed() {
        for (from, location, followed) in [
            ("http://a/x", "https://A/x", Some("https://A/x")),
            ("http://a/x", "http://a:2/x", Some("http://a:2/x")),
            ("https://a/x", "/y?z=b:1", Some("https://a/y?z=b:1")),
            ("https://a/x/y", "z", Some("https://a/x/z")),
            ("https://a/x", "http://a/x", None),
            ("https://a/x", "https://b/x", None),
            ("https://a/x", "https://a@b/x", None),
            ("https://a/x", "https://a.b/x", None),
            ("https://a/x", "//b/x", None),
            ("http://a/x", "ftp://a/x", None),
        ] {
            let redirect = Redirect::new(from, location, 302).filter(Redirect::may_be_followed);
            let target = redirect.map(|redirect| redirect.target());
            assert_eq!(target.as_deref(), followed, "{location}");
        }
    }
}
