//! Says what went wrong between a client and its node, and what to do about it.

use super::{ca_file::BAD_CERTIFICATE_CODE, redirect::Redirect};
use crate::{Error, ErrorKind, not_connected::NotConnected};
use rustls::CertificateError;
use ureq::Proxy;

/// Whether no byte of the request has left.
pub(super) fn is_before_connection(error: &ureq::Error) -> bool {
    use ureq::{Error as E, Timeout};
    NotConnected::cause(error).is_some()
        || matches!(
            error,
            E::BadUri(_) | E::Timeout(Timeout::Resolve | Timeout::Connect)
        )
}

/// Whether the other side has closed an open connection.
pub(super) fn is_closed(error: &ureq::Error) -> bool {
    use std::io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    let closed = [
        BrokenPipe,
        ConnectionAborted,
        ConnectionReset,
        UnexpectedEof,
    ];
    // ureq reports an end within the size line of a chunk as a stall.
    matches!(error, ureq::Error::BodyStalled)
        || matches!(error, ureq::Error::Io(error) | ureq::Error::Decompress(_, error) if closed.contains(&error.kind()))
}

/// The error for a request to `node` that got no answer.
pub(super) fn unanswered(node: &str, proxy: Option<&Proxy>, error: &ureq::Error) -> Error {
    let through = proxy.map(|p| format!(" through the proxy {}:{}", p.host(), p.port()));
    let through = through.unwrap_or_default();
    let failed = |code: &'static str, why: &dyn std::fmt::Display| {
        let message = format!("cannot reach {node}{through}: {why}");
        Error::new(ErrorKind::Unreachable, code, message)
    };
    let cause = NotConnected::cause(error).unwrap_or(error);
    if let ureq::Error::Other(other) = cause
        && let Some(of_ca_file) = other.downcast_ref::<Error>()
    {
        return failed(BAD_CERTIFICATE_CODE, of_ca_file).help(of_ca_file.help.clone());
    }
    match cause {
        ureq::Error::Rustls(rustls::Error::InvalidCertificate(fault)) => {
            let (why, help) = certificate_fault(fault);
            failed(BAD_CERTIFICATE_CODE, &why).help(help)
        }
        ureq::Error::Rustls(rustls::Error::InvalidMessage(_)) => {
            failed("unreachable", &"it does not answer with TLS")
                .help("set `tls_certificate` and `tls_key` under [http] in the node's tintype.toml, or use http:// or the URL of its proxy")
        }
        _ if proxy.is_some() => failed("unreachable", cause)
            .help("check the node and the proxy; NO_PROXY lists the hosts that need no proxy"),
        _ => failed("unreachable", cause).help("check that the node is running and reachable"),
    }
}

/// The error for a response of `node` whose body did not arrive in full.
pub(super) fn broke_off(node: &str, path: &str, error: &ureq::Error) -> Error {
    let message = format!("the response of {node} to {path} broke off: {error}");
    Error::new(ErrorKind::Unreachable, "unreachable", message)
        .help("check that the node is running and reachable")
}

fn certificate_fault(fault: &CertificateError) -> (String, &'static str) {
    use CertificateError as E;
    match fault {
        E::UnknownIssuer | E::BadSignature => (
            "its certificate is not signed by a trusted authority".into(),
            "give the authority's certificate with --ca-file or TINTYPE_CA_FILE; the server must send any intermediate ones",
        ),
        E::Expired | E::ExpiredContext { .. } => (
            "its certificate has expired".into(),
            "renew the certificate, or correct the clock of this machine",
        ),
        E::NotValidYet | E::NotValidYetContext { .. } => (
            "its certificate is not valid yet".into(),
            "check the clock of this machine",
        ),
        E::NotValidForName | E::NotValidForNameContext { .. } => (
            fault.to_string(),
            "use a name that the certificate lists, or add this one to its subjectAltName",
        ),
        _ => (
            format!("its certificate is invalid: {fault}"),
            "give the server an X.509 version 3 certificate with a subjectAltName",
        ),
    }
}

/// The error for a redirect that is not followed.
pub(super) fn redirected(node: &str, redirect: &Redirect) -> Error {
    let message = format!("{node} redirects to {}", redirect.target());
    let help = match redirect.asks_for_tls() {
        true => "use the node's https:// URL",
        false => "if you trust that address, use it as the node's URL",
    };
    Error::failed("bad_answer", message).help(help)
}

/// The error for an answer without an error document. It comes from a proxy or another server.
pub(super) fn foreign_answer(node: &str, path: &str, status: u16) -> Error {
    let message = format!("{node} returned HTTP status {status} for {path}");
    let help = match status {
        413 => {
            let message = format!("the request is too large for a proxy: {message}");
            return Error::new(ErrorKind::Refused, "too_large", message)
                .help("send less at once, or raise the limit (nginx: `client_max_body_size 8m`)");
        }
        401 | 403 | 407 => "a proxy refuses the request: check its rules and your password for it",
        502..=504 => "a proxy gets no answer from the node: check that the node is running",
        _ => "check that this is the URL of a node, with the scheme and the path of its proxy",
    };
    Error::failed("bad_answer", message).help(help)
}
