//! The options with which `init` and `restore` write a node's `tintype.toml`.

use crate::{
    failure::{Failure, Result},
    output::Output,
    testnet::create::{KeepArgs, MemoryArgs},
};
use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser},
};
use node::{
    Multiaddr,
    api::ServerCertificate,
    config::{Config, ConfigError, LogFormat, TlsFiles},
    directory::{HostAddresses, IpVersion},
};
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

const DEFAULT_LISTEN: &str = "/ip4/0.0.0.0/tcp/26000";
const DEFAULT_LISTEN_IPV6: &str = "/ip6/::/tcp/26000";
const DEFAULT_HTTP: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 26001);

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct SettingsArgs {
    /// Address to listen on for peers: IP:PORT or a multiaddress (repeatable) [default: 0.0.0.0:26000, and the same port on IPv6 where that is needed]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_listen)]
    listen: Vec<String>,
    /// Peer to connect to: HOST:PORT or a multiaddress. The node itself may be among them (repeatable)
    #[arg(long, value_name = "ADDRESS", value_parser = parse_peer, value_delimiter = ',')]
    peer: Vec<String>,
    /// Address at which peers reach this node behind NAT: HOST:PORT or a multiaddress (repeatable)
    #[arg(long, value_name = "ADDRESS", value_parser = parse_peer)]
    advertise: Vec<String>,
    /// Dial only the given peers, and tell nobody any address, as a validator and its sentry should
    #[arg(long)]
    no_discovery: bool,
    /// Address of the HTTP API; 0.0.0.0:26001 opens it to other hosts [default: 127.0.0.1:26001]
    #[arg(long, value_name = "IP:PORT")]
    http: Option<SocketAddr>,
    /// Serve the HTTP API over TLS with this PEM certificate. The node notices when the file is renewed
    #[arg(long, value_name = "FILE", requires = "tls_key", value_parser = parse_absolute)]
    tls_certificate: Option<PathBuf>,
    /// PEM file with the private key of --tls-certificate
    #[arg(long, value_name = "FILE", requires = "tls_certificate", value_parser = parse_absolute)]
    tls_key: Option<PathBuf>,
    /// Require tokens for the HTTP API even on an open chain [default: with a saved key, if the API is open to other hosts]
    #[arg(long, overrides_with = "no_require_token")]
    require_token: bool,
    /// Serve the API of an open chain without tokens. A private chain always requires them
    #[arg(long)]
    no_require_token: bool,
    /// Host name that clients or a proxy use to reach the HTTP API (repeatable)
    #[arg(long, value_name = "NAME")]
    allowed_host: Vec<String>,
    /// Origin whose web pages may use the HTTP API, such as http://localhost:3000 (repeatable)
    #[arg(long, value_name = "ORIGIN")]
    allow_origin: Vec<String>,
    /// Format of the node's log [default: text]
    #[arg(long, value_name = "FORMAT", ignore_case = true, value_parser = PossibleValuesParser::new(["text", "json"]).map(|text| log_format(&text)))]
    log_format: Option<LogFormat>,
    #[command(flatten)]
    backfill: BackfillArgs,
    #[command(flatten)]
    keep: KeepArgs,
    #[command(flatten)]
    pub memory: MemoryArgs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct BackfillArgs {
    /// Download the blocks before the node's first one in the background, up to its limits. This is the default, unless tintype.toml has `backfill = false`
    #[arg(long, overrides_with = "no_backfill")]
    backfill: bool,
    /// Do not download older blocks; same as `backfill = false` under `[sync]` in tintype.toml
    #[arg(long)]
    no_backfill: bool,
}

impl BackfillArgs {
    /// The setting `sync.backfill` with these options.
    pub const fn over(self, setting: bool) -> bool {
        self.backfill || setting && !self.no_backfill
    }
}

/// The configuration of a node on a host of its own, before any option.
pub fn host_config(name: &str) -> Config {
    let mut config = Config::named(name);
    (config.p2p.listen, config.http.address) = (vec![DEFAULT_LISTEN.into()], DEFAULT_HTTP);
    config
}

impl SettingsArgs {
    /// Whether an option is given that means nothing for a testnet.
    pub fn are_for_one_node(&self) -> bool {
        let memory = self.memory;
        *self
            != Self {
                memory,
                ..Self::default()
            }
    }

    /// IPv6 is not always opened, because a firewall or NAT may shield only IPv4.
    fn needs_ipv6(&self) -> bool {
        let given = self.peer.iter().chain(&self.advertise);
        let versions = given.filter_map(|text| IpVersion::of(&text.parse().ok()?));
        versions
            .chain(HostAddresses::read().only_version())
            .any(|version| version == IpVersion::V6)
    }

    /// `config` with the given options. A list that is given replaces the whole list.
    ///
    /// # Errors
    /// Exit code 2 with the name of the option.
    pub fn over(&self, mut config: Config, out: Output) -> Result<Config> {
        for (setting, given) in [
            (&mut config.p2p.listen, &self.listen),
            (&mut config.p2p.peers, &self.peer),
            (&mut config.p2p.advertise, &self.advertise),
            (&mut config.http.allowed_hosts, &self.allowed_host),
            (&mut config.http.allow_origins, &self.allow_origin),
        ] {
            if !given.is_empty() {
                setting.clone_from(given);
            }
        }
        if self.listen.is_empty() && config.p2p.listen == [DEFAULT_LISTEN] && self.needs_ipv6() {
            config.p2p.listen.push(DEFAULT_LISTEN_IPV6.into());
        }
        config.p2p.discovery &= !self.no_discovery;
        config.sync.backfill = self.backfill.over(config.sync.backfill);
        config.http.address = self.http.unwrap_or(config.http.address);
        config.http.require_token =
            (config.http.require_token || self.require_token) && !self.no_require_token;
        if let Some((certificate, key)) = self.tls_certificate.clone().zip(self.tls_key.clone()) {
            config.http.tls_certificate = Some(certificate.clone());
            config.http.tls_key = Some(key.clone());
            ServerCertificate::open(TlsFiles { certificate, key }).map_err(|error| {
                Failure::usage(error.to_string()).help("check --tls-certificate and --tls-key")
            })?;
        }
        config.log_format = self.log_format.unwrap_or(config.log_format);
        let keep = self.keep.retention(out);
        let ledger = &mut config.ledger;
        ledger.keep_bytes = keep.keep_bytes.or(ledger.keep_bytes);
        ledger.keep_blocks = keep.keep_blocks.or(ledger.keep_blocks);
        config.state = self.memory.over(config.state);
        let checked = config.check(Path::new("tintype.toml"));
        checked.map(|()| config).map_err(option_failure)
    }

    /// Like [`Self::over`], for a node that returns with its saved key.
    pub fn over_returning(&self, earlier: Config, out: Output) -> Result<Config> {
        let was_local = earlier.http.address.ip().is_loopback();
        let mut config = self.over(earlier, out)?;
        if was_local {
            self.close_public_api(&mut config, out);
        }
        Ok(config)
    }

    /// Nobody knows whether a node that has lost its settings required tokens, so an API that other
    /// hosts reach requires them. Validators and members keep their access.
    pub fn close_public_api(&self, config: &mut Config, out: Output) {
        let http = &mut config.http;
        if http.address.ip().is_loopback() || http.require_token || self.no_require_token {
            return;
        }
        (http.require_token, http.admit_members) = (true, true);
        out.note(
            "The API requires tokens: create them with `tintype token add`. To open the API of an \
             open chain to everybody, delete `require_token` in tintype.toml.",
        );
    }
}

fn log_format(text: &str) -> LogFormat {
    if text.eq_ignore_ascii_case("json") {
        LogFormat::Json
    } else {
        LogFormat::Text
    }
}

/// Turns `HOST:PORT` into a multiaddress, and checks one that is given as such.
fn parse_peer(text: &str) -> std::result::Result<String, String> {
    let text = text.trim();
    let is_name = |host: &str| {
        // Digits and dots alone are an IP address with a typing error.
        host.contains(|c: char| c.is_ascii_alphabetic())
            && (host.chars()).all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
    };
    let address = match (text.parse(), text.rsplit_once(':')) {
        _ if text.starts_with('/') => text.to_owned(),
        (Ok(SocketAddr::V4(at)), _) => format!("/ip4/{}/tcp/{}", at.ip(), at.port()),
        (Ok(SocketAddr::V6(at)), _) => format!("/ip6/{}/tcp/{}", at.ip(), at.port()),
        (_, Some((host, port))) if is_name(host) && port.parse::<u16>().is_ok() => {
            format!("/dns/{host}/tcp/{port}")
        }
        _ => {
            return Err("expected HOST:PORT with the port for peers, as in 192.0.2.7:26000, or a multiaddress such as /ip4/192.0.2.7/tcp/26000".into());
        }
    };
    match address.parse::<Multiaddr>() {
        Ok(_) => Ok(address),
        Err(error) => Err(format!(
            "it is not a multiaddress such as /ip4/192.0.2.7/tcp/26000: {error}"
        )),
    }
}

/// A node finds the file whatever its current folder is. Links stay, because a renewal replaces them.
fn parse_absolute(text: &str) -> std::io::Result<PathBuf> {
    std::path::absolute(text)
}

fn parse_listen(text: &str) -> std::result::Result<String, String> {
    let address = parse_peer(text)?;
    if address.starts_with("/dns") {
        return Err(
            "a node listens on an IP address, not on a name; 0.0.0.0 stands for all".into(),
        );
    }
    Ok(address)
}

/// Names the option instead of the field in tintype.toml, since the file does not exist yet.
fn option_failure(error: ConfigError) -> Failure {
    let ConfigError::Value {
        field,
        value,
        wanted,
        ..
    } = error
    else {
        return error.into();
    };
    let option = match field {
        "name" => "--name (or the folder's name)",
        "p2p.listen" => "--listen",
        "p2p.peers" => "--peer",
        "p2p.advertise" => "--advertise",
        "http.allowed_hosts" => "--allowed-host",
        "http.allow_origins" => "--allow-origin",
        other => other,
    };
    Failure::usage(format!("invalid {option} {value}: it must be {wanted}"))
        .help("see the examples in `tintype init --help`")
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        settings: SettingsArgs,
    }

    fn over(config: Config, line: &str) -> std::result::Result<Config, String> {
        let words = std::iter::once("init").chain(line.split(' '));
        let line = Line::try_parse_from(words).map_err(|error| error.to_string())?;
        let config = line.settings.over(config, Output::new(true));
        config.map_err(|failure| failure.message)
    }

    #[test]
    fn options_replace_only_their_own_settings() {
        let line = "--peer 192.0.2.7:1,[2001:db8::7]:2 --peer rome.example:3 --peer /dns4/a/tcp/4 \
                    --keep-bytes 2GiB --log-format JSON --advertise paris.example:5";
        let first = over(host_config("paris"), line).unwrap();
        let peers =
            "/ip4/192.0.2.7/tcp/1 /ip6/2001:db8::7/tcp/2 /dns/rome.example/tcp/3 /dns4/a/tcp/4";
        assert_eq!(first.p2p.peers.join(" "), peers);
        assert_eq!(first.p2p.advertise, ["/dns/paris.example/tcp/5"]);
        assert_eq!(first.p2p.listen, [DEFAULT_LISTEN, DEFAULT_LISTEN_IPV6]);
        assert_eq!(first.ledger.keep_bytes, Some(2 << 30));
        assert_eq!(first.log_format, LogFormat::Json);
        let mut expected = first.clone();
        (expected.ledger.keep_blocks, expected.http.address) = (Some(9000), ([0; 4], 80).into());
        assert_eq!(
            over(first, "--keep-blocks 9000 --http 0.0.0.0:80"),
            Ok(expected)
        );
    }

    #[test]
    fn a_wrong_address_names_its_option() {
        for line in [
            "--peer rome",
            "--peer 192.0.2.777:26000",
            "--peer http://rome:26001",
            "--peer /ip4/rome/tcp/26000",
            "--listen paris.example:26000",
            "--advertise 0.0.0.0:26000",
            "--allowed-host https://paris.example",
        ] {
            let error = over(host_config("paris"), line).unwrap_err();
            assert!(error.contains(line.split(' ').next().unwrap()), "{error}");
        }
    }
}
