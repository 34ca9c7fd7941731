//! Sends requests for `http://` URLs to a proxy, with the whole URL in the first line (RFC 9112,
//! section 3.2.2). ureq would ask for a tunnel, which proxies usually allow only to port 443.

use base64::{Engine, engine::general_purpose::STANDARD};
use ureq::{
    Proxy,
    http::Uri,
    unversioned::transport::{Buffers, NextTimeout, Transport},
};

/// A connection to a proxy, for the requests to one server.
pub(super) struct Forwarded {
    to_proxy: Box<dyn Transport>,
    /// `http://HOST:PORT` of the server.
    origin: String,
    /// The line with the proxy's password, or nothing.
    authorization: String,
    /// Whether the next output begins a request. Requests and answers take turns.
    is_between_requests: bool,
}

impl Forwarded {
    pub fn new(to_proxy: Box<dyn Transport>, proxy: &Proxy, server: &Uri) -> Self {
        let port = server.port().map(|port| format!(":{port}"));
        let host = server.host().unwrap_or_default();
        let authorization = proxy.username().map(|user| {
            let secret = format!("{user}:{}", proxy.password().unwrap_or_default());
            format!("Proxy-Authorization: Basic {}\r\n", STANDARD.encode(secret))
        });
        Self {
            to_proxy,
            origin: format!("http://{host}{}", port.unwrap_or_default()),
            authorization: authorization.unwrap_or_default(),
            is_between_requests: true,
        }
    }

    /// The start of a request as the proxy needs it.
    fn addressed(&self, start: &[u8]) -> Option<Vec<u8>> {
        let after = |byte: u8| Some(start.iter().position(|b| *b == byte)? + 1);
        let (path_at, headers_at) = (after(b' ')?, after(b'\n')?);
        let parts = [
            &start[..path_at],
            self.origin.as_bytes(),
            start.get(path_at..headers_at)?,
            self.authorization.as_bytes(),
            &start[headers_at..],
        ];
        Some(parts.concat())
    }
}

impl std::fmt::Debug for Forwarded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Forwarded").field(&self.origin).finish()
    }
}

impl Transport for Forwarded {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.to_proxy.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        if !std::mem::take(&mut self.is_between_requests) {
            return self.to_proxy.transmit_output(amount, timeout);
        }
        let start = self.buffers().output()[..amount].to_vec();
        let too_long = || ureq::Error::BadUri("the URL is too long".into());
        let start = self.addressed(&start).ok_or_else(too_long)?;
        for part in start.chunks(self.buffers().output().len()) {
            self.buffers().output()[..part.len()].copy_from_slice(part);
            self.to_proxy.transmit_output(part.len(), timeout)?;
        }
        Ok(())
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        self.is_between_requests = true;
        self.to_proxy.await_input(timeout)
    }

    fn is_open(&mut self) -> bool {
        self.to_proxy.is_open()
    }
}
