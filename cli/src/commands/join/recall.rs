//! Gives a node that joins with its saved key the name and the addresses that it had.
//!
//! They come from the record that the node signed, which its peers keep. Options take precedence.

use crate::{
    failure::Result,
    nodes::context::Context,
    output::table::visible,
    setup::{new_node::InitArgs, settings::host_config},
};
use node::{
    config::{Config, NodeDir, is_name},
    directory::NodeRecord,
};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

/// The content of the file `joining` while the settings are only defaults and options. It lets a
/// command that was killed recall the rest when it runs again.
pub const PENDING: &[u8] = b"recall\n";

pub fn is_pending(dir: &NodeDir) -> bool {
    std::fs::read(dir.joining_file()).is_ok_and(|content| content == PENDING)
}

/// `given` with the earlier settings in place of defaults. Tells the user what is not restored.
pub fn settings(
    context: &Context,
    args: &InitArgs,
    dir: &NodeDir,
    given: &Config,
    record: Option<&NodeRecord>,
) -> Result<Config> {
    let defaults = host_config(&context.folder_name());
    let file = dir.config_file();
    let mut config = given.clone();
    if args.name.is_none() && given.name == defaults.name {
        let key = dir.key()?.public_key();
        let validator = dir
            .genesis()?
            .validators
            .into_iter()
            .find(|one| one.public_key == key);
        let name = record
            .map(|record| record.name.clone())
            .or(validator.map(|one| one.name));
        config.name = name.filter(|name| is_name(name)).unwrap_or(config.name);
    }
    let Some(record) = record else {
        context.out.note(&format!(
            "warning: no peer knows earlier settings of this key. The node is named {}, and its API listens on {}: check {}",
            config.name,
            config.http.address,
            file.display()
        ));
        return Ok(config);
    };
    if given.http.address == defaults.http.address {
        config.http.address = api_address(record, given)
            .filter(can_bind)
            .unwrap_or(given.http.address);
    }
    if given.p2p.listen == defaults.p2p.listen
        && let Some(address) = listen_address(record).filter(can_bind)
    {
        config.p2p.listen = vec![format!("/ip4/{}/tcp/{}", address.ip(), address.port())];
    }
    // An option may ask for the default.
    let mut config = args.settings.over(config, context.out)?;
    config.p2p.peers.clone_from(&given.p2p.peers);
    context.out.note(&format!(
        "The peers know this node as {}. Its API listens on {}. They do not know its tokens, limits and other settings: check {}.",
        record.name,
        config.http.address,
        file.display()
    ));
    args.settings.close_public_api(&mut config, context.out);
    if let Some(url) = &record.http
        && config.http.address == defaults.http.address
        && api_address(record, given) != Some(config.http.address)
    {
        context.out.note(&visible(&format!(
            "warning: the API was at {url}. If other hosts need it, run this again with --http, and for TLS with --tls-certificate and --tls-key. Behind a proxy, set `advertise` under [http]"
        )));
    }
    // Nothing shows whether these addresses lead to the new host.
    if record.is_advertised && config.p2p.advertise.is_empty() && !record.p2p.is_empty() {
        context.out.note(&visible(&format!(
            "warning: if peers still reach this node at the same address, run this again with --advertise {}",
            record.p2p.join(" --advertise ")
        )));
    }
    Ok(config)
}

fn can_bind(address: &SocketAddr) -> bool {
    TcpListener::bind(address).is_ok()
}

/// An API that had TLS does not come back without it.
fn api_address(record: &NodeRecord, given: &Config) -> Option<SocketAddr> {
    let (scheme, address) = record.http.as_ref()?.split_once("://")?;
    let is_safe = scheme == "http" || given.http.tls_certificate.is_some();
    address.parse().ok().filter(|_| is_safe)
}

/// The earlier port for peers, on all interfaces unless the node had only loopback.
fn listen_address(record: &NodeRecord) -> Option<SocketAddr> {
    if record.is_advertised {
        return None;
    }
    record.p2p.iter().find_map(|text| {
        let (ip, port) = text.strip_prefix("/ip4/")?.split_once("/tcp/")?;
        let loopback = ip.parse().ok().filter(IpAddr::is_loopback);
        let ip = loopback.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        Some(SocketAddr::new(ip, port.parse().ok()?))
    })
}
