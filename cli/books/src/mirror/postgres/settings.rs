//! The settings of a connection: those of the URL, and for the rest libpq's environment variables.
//!
//! A connection to another host uses TLS, unless `sslmode` says otherwise. TLS always verifies the
//! server's certificate and name. A variable that asks for a protection which this client lacks is
//! refused.

use super::{failed, failure};
use client::{CaFile, Result};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use postgres::{
    Config,
    config::{Host, SslMode},
};
use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};
use tokio_postgres_rustls::MakeRustlsConnect;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const VARIABLES: &[(&str, &str)] = &[
    ("PGHOST", "host"),
    ("PGHOSTADDR", "hostaddr"),
    ("PGPORT", "port"),
    ("PGDATABASE", "dbname"),
    ("PGUSER", "user"),
    ("PGPASSWORD", "password"),
    ("PGOPTIONS", "options"),
    ("PGAPPNAME", "application_name"),
    ("PGCONNECT_TIMEOUT", "connect_timeout"),
    ("PGTARGETSESSIONATTRS", "target_session_attrs"),
    ("PGSSLMODE", "sslmode"),
    ("PGSSLROOTCERT", "sslrootcert"),
    ("PGSSLNEGOTIATION", "sslnegotiation"),
    ("PGCHANNELBINDING", "channel_binding"),
];
/// Each has the values that this client satisfies anyway. A service's file may ask for TLS.
const UNSUPPORTED: &[(&str, &[&str])] = &[
    ("PGSERVICE", &[]),
    ("PGSSLCRL", &[]),
    ("PGSSLCRLDIR", &[]),
    ("PGREQUIREAUTH", &[]),
    ("PGREQUIREPEER", &[]),
    ("PGSSLCERTMODE", &["disable", "allow"]),
    ("PGGSSENCMODE", &["disable", "prefer"]),
    ("PGSSLMINPROTOCOLVERSION", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
];

/// `name` stands for the database in errors.
pub(super) fn read(url: &str, name: &str) -> Result<(Config, MakeRustlsConnect)> {
    for (key, satisfied) in UNSUPPORTED {
        if variable(key).is_some_and(|value| !satisfied.contains(&&*value)) {
            return Err(
                failure(name, &format_args!("the mirror does not support {key}"))
                    .help("unset it for this command"),
            );
        }
    }
    let (hosts, mut all) = split(url);
    for (from, key) in VARIABLES {
        let is_given = all.contains_key(key) || !hosts.is_empty() && ["host", "port"].contains(key);
        if let Some(value) = variable(from).filter(|_| !is_given) {
            all.insert(
                key,
                utf8_percent_encode(&value, NON_ALPHANUMERIC).to_string(),
            );
        }
    }
    let mut take = |key| {
        Some(
            percent_decode_str(&all.remove(key)?)
                .decode_utf8_lossy()
                .into_owned(),
        )
    };
    let (mode, roots) = (take("sslmode"), take("sslrootcert"));
    let implies_tls = roots.is_some() || variable("PGREQUIRESSL").is_some_and(|value| value == "1");
    let others = String::from_iter(all.iter().map(|(key, value)| format!("&{key}={value}")));
    let url = format!(
        "postgres://{hosts}?sslmode=disable{}",
        others.replace('@', "%40")
    );
    let mut config: Config = url.parse().map_err(|why| failed(name, &why))?;
    let mode = match mode.as_deref() {
        Some("require" | "verify-ca" | "verify-full") => SslMode::Require,
        None | Some("allow" | "prefer") if implies_tls => SslMode::Require,
        None if !is_local(&config) => SslMode::Require,
        Some("prefer") if !is_local(&config) => SslMode::Prefer,
        None | Some("allow" | "prefer" | "disable") => SslMode::Disable,
        Some(other) => {
            return Err(failure(name, &format_args!("invalid sslmode {other:?}"))
                .help("use verify-full or disable"));
        }
    };
    config.ssl_mode(mode);
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT_TIMEOUT);
    }
    let roots = roots.filter(|file| mode == SslMode::Require && file != "system");
    Ok((config, tls(roots.as_deref(), name)?))
}

/// Whether every address that may be tried is loopback or a Unix socket.
fn is_local(config: &Config) -> bool {
    let is_loopback = |ip: &IpAddr| ip.to_canonical().is_loopback();
    // With `hostaddr`, the host is only the name in the certificate.
    if !config.get_hostaddrs().is_empty() {
        return config.get_hostaddrs().iter().all(is_loopback);
    }
    config.get_hosts().iter().all(|host| match host {
        Host::Tcp(name) => {
            name.eq_ignore_ascii_case("localhost") || name.parse().is_ok_and(|ip| is_loopback(&ip))
        }
        Host::Unix(_) => true,
    })
}

fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

/// Returns a URL's list of hosts and ports, and all else as encoded parameters. A single host without
/// a port is a parameter, too. [`Config`] cannot tell a default from what was given.
fn split(url: &str) -> (&str, BTreeMap<&str, String>) {
    fn cut(text: &str, at: char) -> (&str, &str) {
        text.split_once(at).unwrap_or((text, ""))
    }
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (login, rest) = rest.split_once('@').unwrap_or(("", rest));
    let ((user, password), (rest, query)) = (cut(login, ':'), cut(rest, '?'));
    let (hosts, database) = cut(rest, '/');
    let (hosts, host) = match hosts.contains(',') || hosts.contains(':') && !hosts.ends_with(']') {
        true => (hosts, ""),
        false => ("", hosts.trim_matches(['[', ']'])),
    };
    let parts = [
        ("user", user),
        ("password", password),
        ("host", host),
        ("dbname", database),
    ];
    let parts = parts.into_iter().filter(|(_, value)| !value.is_empty());
    let all = parts.chain(query.split_terminator('&').map(|pair| cut(pair, '=')));
    (
        hosts,
        all.map(|(key, value)| (key, value.replace('&', "%26")))
            .collect(),
    )
}

/// As in libpq, a file of roots replaces all others.
fn tls(roots_file: Option<&str>, name: &str) -> Result<MakeRustlsConnect> {
    let mut roots = rustls::RootCertStore::empty();
    let own = match roots_file {
        Some(file) => Some(CaFile::read(file)?),
        None => {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            CaFile::of_process()?
        }
    };
    roots.add_parsable_certificates(own.iter().flat_map(CaFile::certificates).map(Into::into));
    #[allow(deprecated, reason = "the alternative, aws-lc, slows every build")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let tls = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|why| failure(name, &why))?;
    Ok(MakeRustlsConnect::new(
        tls.with_root_certificates(roots).with_no_client_auth(),
    ))
}
