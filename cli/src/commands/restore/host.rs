//! `tintype restore --label`: restores one node, where each member has only its own key.

use super::{RestoreArgs, belongings};
use crate::{
    archives::restored::print,
    failure::{Failure, Result},
    home::{Home, inherited},
    names::typed::unknown_hex,
    nodes::context::Context,
    setup::settings::{SettingsArgs, host_config},
    testnet::{create::create_host, seeded},
};
use clap::{Args, builder::NonEmptyStringValueParser};
use ledger::{
    genesis::{Genesis, GenesisValidator},
    hash::Address,
    keys::{PublicKey, SecretKey},
    state::{State, access::LaterAccess},
    text::{Identity, parse_number, parse_public_key},
    units::Power,
};
use node::config::{Config, NodeDir, Remote, read_key, write_remotes};
use recovery::{files::workspace::Workspace, restore::report::RestoreReport};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
#[command(next_help_heading = "Separate hosts")]
pub struct HostArgs {
    /// A validator of the new chain (repeatable). All members give the same list
    #[arg(long, value_name = "NAME=PUBLIC_KEY[=POWER]", value_parser = parse_validator, requires = "label", conflicts_with_all = ["validators", "validator_key", "base_port"])]
    pub validator: Vec<WithKey<GenesisValidator>>,
    /// Public key of a further node that may connect to a private chain, such as the new node of a
    /// signer (repeatable). All members must pass the same list
    #[arg(long, value_name = "KEY", value_parser = parse_key, requires = "label")]
    pub member: Vec<WithKey<PublicKey>>,
    /// Confirm a key in hex that the old chain does not know. Hex has no checksum
    #[arg(long, requires = "label")]
    pub new_address: bool,
    /// Name of this attempt. All members must pass the same name, which must not have been used
    /// before
    #[arg(long, value_name = "TEXT", requires = "validator", conflicts_with_all = ["validators", "validator_key", "base_port"], value_parser = NonEmptyStringValueParser::new())]
    pub label: Option<String>,
    /// This member's secret key. The tintype.toml and the remotes beside it are taken over, and its folder is marked as replaced [default: the key in --dir]
    #[arg(long, value_name = "FILE", requires = "label", conflicts_with_all = ["validators", "validator_key", "base_port"])]
    pub key: Option<PathBuf>,
    #[command(flatten)]
    pub settings: SettingsArgs,
}

/// A value with a public key, and whether that was typed as hex.
#[derive(Clone, Debug)]
pub struct WithKey<T> {
    value: T,
    in_hex: Option<PublicKey>,
}

fn parse_key(text: &str) -> std::result::Result<WithKey<PublicKey>, String> {
    let value = PublicKey(parse_public_key(text).map_err(|why| why.to_string())?);
    let in_hex = matches!(Identity::parse(text), Ok(Identity::Bare(_))).then_some(value);
    Ok(WithKey { value, in_hex })
}

fn parse_validator(text: &str) -> std::result::Result<WithKey<GenesisValidator>, String> {
    let (name, rest) = text
        .split_once('=')
        .ok_or("expected a name, `=`, and a public key")?;
    let (key, power) = rest.split_once('=').unwrap_or((rest, "1"));
    let WithKey { value, in_hex } = parse_key(key)?;
    let value = GenesisValidator {
        name: name.to_owned(),
        public_key: value,
        power: Power(parse_number(power).map_err(|why| format!("invalid power: {why}"))?),
    };
    Ok(WithKey { value, in_hex })
}

/// Refuses a listed key that the old chain knows as an address or as a secret.
fn refuse_other_forms(validators: &[GenesisValidator], state: &State) -> Result {
    for GenesisValidator {
        name, public_key, ..
    } in validators
    {
        let known = [
            ("an address", Address(public_key.0)),
            ("a secret key", SecretKey::from_seed(public_key.0).address()),
        ];
        if let Some((what, _)) = known.iter().find(|(_, address)| state.has_account(address)) {
            return Err(Failure::usage(format!(
                "--validator {name} has {what} of the old network, not a public key"
            ))
            .help("use the public key that `tintype init` or `tintype query validators` prints"));
        }
    }
    Ok(())
}

pub fn run(context: &Context, args: &RestoreArgs, label: &str) -> Result {
    let (host, dir) = (&args.host, NodeDir::new(&context.dir));
    for source in &args.from {
        seeded::check_source(Path::new(source))?;
    }
    let load = |workspace: Option<&mut Workspace>| -> Result<_> {
        let mut recovery = args.recover(context, workspace)?;
        let validators = Vec::from_iter(host.validators().cloned());
        refuse_other_forms(&validators, &recovery.state)?;
        host.refuse_unknown_hex(&dir, &recovery.state)?;
        let (mut keys, access) = (host.member.iter(), LaterAccess::after(recovery.state));
        let access = keys.try_fold(access, |access, key| access.with_member(key.value));
        let invalid = || Failure::usage("a --member is not a valid public key, or one too many");
        recovery.state = access.ok_or_else(invalid)?.kept();
        let genesis = recovery.shared_genesis(label, validators, Vec::new())?;
        Ok((recovery, genesis))
    };
    if args.dry_run {
        host.key
            .as_deref()
            .map(|file| host.own_key(file))
            .transpose()?;
        let (recovery, genesis) = load(None)?;
        print(context, &RestoreReport::new(&recovery, &genesis)?, None);
        return Ok(());
    }
    if !context.dir_given || (host.key.is_none() && !dir.key_file().exists()) {
        return Err(Failure::usage(
            "--dir and --key are required: the folder for the new node, and its key",
        ));
    }
    let key_file = host.key.clone().unwrap_or_else(|| dir.key_file());
    let (key, name) = host.own_key(&key_file)?;
    let beside_key = NodeDir::new(key_file.parent().unwrap_or(Path::new(".")));
    let earlier = earlier_config([&dir, &beside_key])?;
    let has_defaults = earlier.is_none();
    let config = earlier.unwrap_or_else(|| host_config(name));
    let config = protected_config(context, args, config, (&beside_key, &key))?;
    let remotes = host.earlier_remotes([&dir, &beside_key])?;
    let mut keys = String::new();
    let complete = |genesis: &Genesis, report: &mut RestoreReport| {
        if config.p2p.peers.is_empty() && host.validator.len() > 1 {
            let why = format!(
                "this node has no peer to dial, so it waits until another validator dials it. Unless \
                 one does, set `peers = [\"/ip4/IP/tcp/PORT\"]` in {} to their addresses",
                dir.config_file().display()
            );
            context.out.note(&format!("warning: {why}"));
            report.warnings.push(why);
        }
        let mark = std::fs::read_to_string(beside_key.replaced()).unwrap_or_default();
        let is_repeat = mark.contains(&genesis.chain_id().to_string());
        if is_repeat {
            context.out.note(
                "warning: this key was restored for this chain before. If that node has run, start \
                 this one with --from-backup",
            );
        }
        write_remotes(dir.path(), remotes)?;
        inherited::write(
            dir.path(),
            &belongings::names(args, Some(&beside_key), genesis)?,
        )?;
        belongings::copy_tls_files(&config, &beside_key, &dir)?;
        keys = belongings::copy_secrets(&beside_key, &dir)?;
        args.mark_replaced(context, report, &[(&key_file, &key)])?;
        Ok(!is_repeat)
    };
    let report = create_host(
        &dir,
        &config,
        &key,
        |workspace| load(Some(workspace)),
        complete,
    )?;
    context.out.note(&keys);
    if has_defaults {
        context.out.note(&format!(
            "There is no tintype.toml beside the key, so {} has only your options. The API listens on {}.",
            dir.config_file().display(),
            config.http.address
        ));
    }
    let signer = match config.signer {
        Some(_) => " Give the signer the new genesis.json, and restart it.",
        None => "",
    };
    let next = format!(
        "Check that all members have this chain id.{signer} Then run `tintype node --dir {}`.\nThe chain begins when a quorum is up.",
        context.dir.display()
    );
    print(context, &report, Some(&next));
    Ok(())
}

impl HostArgs {
    fn validators(&self) -> impl Iterator<Item = &GenesisValidator> {
        self.validator.iter().map(|typed| &typed.value)
    }

    /// Refuses hex that is neither this member's own key nor one that the old chain knows.
    fn refuse_unknown_hex(&self, dir: &NodeDir, state: &State) -> Result {
        if self.new_address {
            return Ok(());
        }
        let own = read_key(&self.key.clone().unwrap_or_else(|| dir.key_file()));
        let mut known = state.members().keys;
        known.extend(own.ok().map(|key| key.public_key()));
        let is_unknown = |key: &PublicKey| {
            !known.contains(key)
                && !state.has_account(&key.address())
                && state.next_validators().get(&key.address()).is_none()
        };
        let validators = self.validator.iter().filter_map(|typed| typed.in_hex);
        let mut in_hex = validators.chain(self.member.iter().filter_map(|typed| typed.in_hex));
        in_hex
            .find(is_unknown)
            .map_or(Ok(()), |key| Err(unknown_hex(&key.0)))
    }

    /// The key in a file, and the name of its validator.
    fn own_key(&self, file: &Path) -> Result<(SecretKey, &str)> {
        let key = read_key(file)?;
        seeded::check_node_key(&key)?;
        if self.validators().any(|v| v.public_key.0 == key.seed()) {
            return Err(Failure::usage(format!("{} has a public key of the list, not a secret key", file.display()))
                .help("give --key the file `key` in the validator's folder, and --validator only public keys"));
        }
        // The node of a signer has a key of its own.
        let config = NodeDir::new(file.parent().unwrap_or(Path::new("."))).config();
        let signer = config.ok().and_then(|config| config.signer);
        let own = signer.map_or(key.public_key(), |signer| signer.public_key);
        match self.validators().find(|v| v.public_key == own) {
            Some(own) => Ok((key, &own.name)),
            None => Err(Failure::usage(format!(
                "no --validator has the public key of {}, {}",
                file.display(),
                own.to_bech32()
            ))
            .help("use the key of one of the new validators")),
        }
    }

    /// The remotes of the first folder that has some, without what was true of the old chain.
    fn earlier_remotes(&self, folders: [&NodeDir; 2]) -> Result<Vec<Remote>> {
        let mut found = Home::at(folders[0].path()).remotes()?;
        if found.is_empty() {
            found = Home::at(folders[1].path()).remotes()?;
        }
        for remote in &mut found {
            let validator = self.validators().find(|v| v.name == remote.name);
            (remote.chain_id, remote.public_key) = (None, validator.map(|v| v.public_key));
        }
        Ok(found)
    }
}

/// `config` with the options, and with the tokens and TLS of the key's old node. A new folder from
/// `tintype init` has settings of its own, which would otherwise open the API.
fn protected_config(
    context: &Context,
    args: &RestoreArgs,
    mut config: Config,
    (beside_key, key): (&NodeDir, &SecretKey),
) -> Result<Config> {
    let mut folders = args.source_nodes();
    folders.retain(|dir| dir.has_key(key));
    folders.push(beside_key.clone());
    let old = Vec::from_iter(folders.iter().flat_map(NodeDir::config).map(|old| old.http));
    let http = &mut config.http;
    if let Some(old) = old
        .iter()
        .rfind(|old| old.require_token && !http.require_token)
    {
        (http.require_token, http.admit_members) = (true, old.admit_members);
    }
    // A source may be another operator's, so it names no files.
    if let (None, Ok(own)) = (&http.tls_certificate, beside_key.config()) {
        (http.tls_certificate, http.tls_key) = (own.http.tls_certificate, own.http.tls_key);
    }
    let config = args.host.settings.over_returning(config, context.out)?;
    let is_plain = config.http.tls_certificate.is_none() && !config.http.address.ip().is_loopback();
    if is_plain && old.iter().any(|old| old.tls_certificate.is_some()) {
        return Err(Failure::usage(
            "the old node of this key served TLS, and the new one would not",
        )
        .help("add --tls-certificate and --tls-key, or keep the API on loopback with --http"));
    }
    Ok(config)
}

/// The configuration of the first folder that has one.
fn earlier_config(folders: [&NodeDir; 2]) -> Result<Option<Config>> {
    let Some(found) = folders.iter().find(|dir| dir.config_file().is_file()) else {
        return Ok(None);
    };
    let mut config = found.config()?;
    // A trusted block is of the old chain, and a validator needs all spaces.
    (config.sync.trust, config.sync.spaces) = (None, Vec::new());
    Ok(Some(config))
}
