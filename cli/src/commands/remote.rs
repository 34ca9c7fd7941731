//! `tintype remote`: names the nodes on other hosts, in the file `remotes.json` of `--dir`.

use crate::{
    failure::{Exit, Failure, Result},
    files::with_rollback,
    home::Home,
    names::token_file::read_token,
    nodes::{
        KnownNode, REMOTE_TIMEOUT,
        context::Context,
        credentials,
        found::FoundNodes,
        local_nodes,
        own_url::with_folder_token,
        pinning::{fetch_genesis, may_pin},
        token_advice::{allow_http_option, with_token_help},
    },
    output::table::{or_dash, short, table},
    testnet::{Testnet, create::make_dir, lock::lock_testnet},
};
use clap::Subcommand;
use client::{Client, api::Status, is_node_address, paths};
use ledger::{hash::ChainId, keys::PublicKey, store::disk::write_atomic, text::secrets::concealed};
use node::config::{ConfigError, NodeDir, Remote, check_remotes, write_remotes};
use serde_json::{Value, json};
use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// How long nodes that have just started may take to hear of each other.
const RECORD_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub enum RemoteCommand {
    /// Add a remote node, which must run the chain of this folder. A folder without a genesis.json pins that of the node
    Add {
        /// Name to use for the node in other commands
        name: String,
        /// URL of its HTTP API, or HOST:PORT. It may have a proxy's password, as in https://USER:PASSWORD@HOST
        url: String,
        /// Require this chain. For a remote that exists, pin this chain in place of the old one, as after a restore
        #[arg(long, value_name = "ID")]
        chain_id: Option<ChainId>,
        /// Store the token in this file for the node; `-` reads standard input [default: TINTYPE_TOKEN]
        #[arg(long, value_name = "FILE")]
        token_file: Option<PathBuf>,
    },
    /// List the remotes; `tintype status` shows their health
    #[command(alias = "ls")]
    List,
    /// Forget a remote
    #[command(alias = "rm")]
    Remove {
        /// Name of the remote
        name: String,
    },
}

pub fn run(context: &Context, command: &RemoteCommand) -> Result {
    match command {
        RemoteCommand::Add {
            name,
            url,
            chain_id,
            token_file,
        } => {
            let client = client_of(context, (name, url), token_file.as_deref())?;
            add(context, &client, *chain_id)
        }
        RemoteCommand::List => list(context),
        RemoteCommand::Remove { name } => remove(context, name),
    }
}

/// What is not given stays as it was stored for this URL.
fn client_of(
    context: &Context,
    (name, url): (&str, &str),
    token_file: Option<&Path>,
) -> Result<Client> {
    if !is_node_address(url) {
        return Err(Failure::usage(format!("invalid URL {:?}", concealed(url)))
            .help("give a name and then a URL, as in `tintype remote add rome http://192.0.2.7:26001`"));
    }
    let all = credentials::load(&context.dir)?;
    let mut client = Client::new(name, url);
    if let Some(stored) = plain_predecessor(&context.dir, &client)?.and_then(|url| all.get(&url)) {
        stored.clone().set_for_process(client.url());
        client = Client::new(name, url);
    }
    let token = match (token_file, &client.credentials().token) {
        (Some(file), _) => Some(read_token(context, file)?),
        (None, Some(stored)) => Some(stored.clone()),
        // The variable may still be set for the remote that was added before.
        (None, None) => credentials::token_of_environment()?.filter(|token| {
            all.values()
                .all(|other| other.token.as_ref() != Some(token))
        }),
    };
    let client = client.with_token(token);
    client.check_plain_http()?;
    Ok(client)
}

/// The remote's `http://` URL, if `new` only turns it into `https://`. Its secrets then move along.
fn plain_predecessor(dir: &Home, new: &Client) -> Result<Option<String>> {
    let mut remotes = dir.remotes()?.into_iter();
    let old = remotes.find(|old| old.name == new.name());
    Ok(old
        .map(|old| old.url)
        .filter(|old| adds_tls(old, new.url())))
}

fn adds_tls(old: &str, new: &str) -> bool {
    old.strip_prefix("http://")
        .is_some_and(|rest| new.strip_prefix("https://") == Some(rest))
}

fn add(context: &Context, client: &Client, chain_id: Option<ChainId>) -> Result {
    let (folder, name) = (Testnet::at(&context.dir), client.name());
    let mut remote = Remote {
        name: name.to_owned(),
        url: client.url().to_owned(),
        chain_id,
        public_key: None,
    };
    check(std::slice::from_ref(&remote))?;
    let has_genesis = folder.genesis_file().exists();
    let replaces_chain = replaces_chain(&context.dir, &remote)?;
    let needs_genesis = chain_id.is_some() && (!has_genesis || replaces_chain);
    let predecessor = plain_predecessor(&context.dir, client)?;
    let needs_answer = needs_genesis || predecessor.is_some();
    let mut node_key = None;
    match ask(&context.dir, client) {
        Ok(status) => {
            node_key = Some(status.node_key());
            check_chain(name, status.chain_id, chain_id, "--chain-id")?;
            (remote.chain_id, remote.public_key) = (Some(status.chain_id), Some(status.public_key));
        }
        // Hosts are set up one after the other.
        Err(failure) if failure.code == "unreachable" && !needs_answer => {
            let note = format!("warning: {failure}; its chain is checked when it answers");
            context.out.note(&crate::output::table::visible(&note));
        }
        Err(failure) => return Err(failure),
    }
    let pins = needs_genesis || !has_genesis && may_pin(&context.dir);
    let genesis = remote.chain_id.filter(|_| pins);
    let genesis = genesis
        .map(|chain| fetch_genesis(client, chain))
        .transpose()?;
    make_dir(&context.dir)?;
    let _lock = lock_testnet(&folder)?;
    let own = match folder.genesis_file().exists() {
        _ if replaces_chain => chain_id,
        true => Some(folder.genesis()?.chain_id()),
        false => None,
    };
    let all = with_remote(&context.dir, own, &remote, node_key)?;
    let replaces_found = all.len() == 1 && FoundNodes::read(&context.dir).is_some();
    with_rollback(
        &[credentials::file(&context.dir), folder.genesis_file()],
        || {
            credentials::store(&context.dir, &remote.url, client.credentials())?;
            if let Some(url) = &predecessor {
                credentials::store(&context.dir, url, &client::Credentials::default())?;
            }
            if let Some((_, genesis)) = &genesis {
                write_atomic(&folder.genesis_file(), genesis)?;
            }
            Ok(write_remotes(&context.dir, all)?)
        },
    )?;
    context.out.result(&document(&remote), || {
        let mut text = format!("added {name}: {}", remote.url);
        text.extend(remote.chain_id.map(|chain| format!(", chain {chain}")));
        if replaces_found {
            text += "\nfrom now on the remotes decide the exit code of `status`, instead of the validators";
        }
        if genesis.is_some() {
            text += &format!("\npinned this chain in {}", folder.genesis_file().display());
        }
        text
    });
    Ok(())
}

/// Whether `--chain-id` moves a folder without nodes to another chain. A new name beside the old
/// chain's remotes is more likely the wrong folder.
fn replaces_chain(dir: &Home, new: &Remote) -> Result<bool> {
    if new.chain_id.is_none() || !may_pin(dir) || !dir.files().nodes()?.is_empty() {
        return Ok(false);
    }
    let is_same = |old: &Remote| old.name == new.name && old.url == new.url;
    Ok(dir.remotes()?.iter().any(is_same)
        && dir.chain_id()?.is_some_and(|old| Some(old) != new.chain_id))
}

/// Asks with the token, or else as the folder's node.
fn ask(dir: &Home, client: &Client) -> Result<Status> {
    let begun = Instant::now();
    loop {
        let found = FoundNodes::read(dir);
        let asked = found
            .iter()
            .fold(client.clone(), |client, found| found.prove(client));
        let asked = with_folder_token(dir, asked);
        let answer = asked
            .get_within(paths::STATUS, REMOTE_TIMEOUT)
            .map_err(Failure::from);
        let may_be_found = NodeDir::new(dir).running().is_some()
            && *asked.credentials() == client::Credentials::default()
            && begun.elapsed() < RECORD_WAIT;
        match answer {
            Err(failure) if failure.code == "unauthorized" && may_be_found => {
                std::thread::sleep(RECORD_WAIT / 20)
            }
            Err(failure) if failure.code == "unauthorized" => {
                let mut all = found.iter().flat_map(FoundNodes::others);
                let announced = all
                    .find(|one| one.name == client.name())
                    .and_then(|one| one.listed.http);
                return Err(match announced.filter(|url| url != client.url()) {
                    Some(url) => failure.help(format!("give --token-file{}, or the URL that it has announced, which needs no token: {url}", allow_http_option(client))),
                    None => with_token_help(failure, client),
                });
            }
            answer => return answer,
        }
    }
}

/// The remotes of `dir` with this one. The same name and URL again only renew chain and key.
fn with_remote(
    dir: &Home,
    own_chain: Option<ChainId>,
    new: &Remote,
    node_key: Option<PublicKey>,
) -> Result<Vec<Remote>> {
    let (mut all, name) = (dir.remotes()?, &new.name);
    let others = || all.iter().filter(|other| other.name != *name);
    if let Some(found) = new.chain_id {
        let expected = own_chain.or_else(|| others().find_map(|other| other.chain_id));
        check_chain(name, found, expected, &dir.display().to_string())?;
    }
    // The nodes of a signer share the validator's key, so only they can say which one they are.
    let is_same_key = |other: &Remote| {
        let its_key = || {
            Some(
                ask(dir, &Client::new(&other.name, &other.url))
                    .ok()?
                    .node_key(),
            )
        };
        node_key.is_some()
            && other.public_key == new.public_key
            && (node_key == new.public_key || its_key() == node_key)
    };
    if let Some(other) = others().find(|other| other.url == new.url || is_same_key(other)) {
        let message = format!("this node is already the remote {}", other.name);
        let help = format!(
            "to rename it, run `tintype remote remove {}` first",
            other.name
        );
        return Err(Failure::failed("exists", message).help(help));
    }
    refuse_local_name(dir, name, node_key)?;
    match all.iter_mut().find(|old| old.name == *name) {
        Some(old) if old.url != new.url && !adds_tls(&old.url, &new.url) => {
            let message = format!("the remote {name} exists, with the URL {}", old.url);
            let help = format!("to change it, run `tintype remote remove {name}` first");
            return Err(Failure::failed("exists", message).help(help));
        }
        Some(old) => {
            old.url.clone_from(&new.url);
            old.chain_id = new.chain_id.or(old.chain_id);
            old.public_key = new.public_key.or(old.public_key);
        }
        None => all.push(new.clone()),
    }
    check(&all).map(|()| all)
}

/// A node's folder may list the node itself, under its own name, so that all hosts can run the
/// same commands. Otherwise a name means one node, and a node has one name.
fn refuse_local_name(dir: &Home, name: &str, key: Option<PublicKey>) -> Result {
    if !NodeDir::new(dir).config_file().exists() && !dir.has_genesis() {
        return Ok(());
    }
    for node in local_nodes(dir)? {
        let own = node
            .local()
            .and_then(|member| Some(member.dir.key().ok()?.public_key()));
        let has_key = key.zip(own).map(|(key, own)| key == own);
        let is_itself = matches!(node, KnownNode::Own(_)) && has_key != Some(false);
        let (local, dir) = (node.name(), dir.display());
        let message = match (local == name, has_key) {
            (true, _) if !is_itself => format!("{name} is the name of another node, in {dir}"),
            (false, Some(true)) => format!("this node has the key of {local} in {dir}"),
            _ => continue,
        };
        return Err(Failure::failed("exists", message).help("check the name and the URL"));
    }
    Ok(())
}

fn check(remotes: &[Remote]) -> Result {
    check_remotes(remotes, Path::new("")).map_err(|error| match error {
        ConfigError::Value {
            field,
            value,
            wanted,
            ..
        } => Failure::usage(format!(
            "{field} is {}, but must be {wanted}",
            concealed(&value)
        )),
        error => error.into(),
    })
}

/// `whose` says what expects the chain.
fn check_chain(name: &str, found: ChainId, expected: Option<ChainId>, whose: &str) -> Result {
    let Some(expected) = expected.filter(|expected| *expected != found) else {
        return Ok(());
    };
    let message = format!("{name} runs chain {found:.12}, but {whose} is for chain {expected:.12}");
    Err(Failure::new(Exit::Refused, "wrong_chain", message)
        .help("check the URL; each chain needs a --dir of its own. If the chain of a remote was restored or replaced, add it again under its name with --chain-id, and the new id from its operator"))
}

fn list(context: &Context) -> Result {
    let all = context.dir.remotes()?;
    let documents: Vec<Value> = all.iter().map(document).collect();
    context.out.result(&json!({"remotes": documents}), || {
        let row = |remote: &Remote| {
            let chain = or_dash(remote.chain_id.as_ref().map(short));
            vec![remote.name.clone(), remote.url.clone(), chain]
        };
        match all.as_slice() {
            [] => "no remotes; name one with `tintype remote add NAME URL`".into(),
            all => table(
                &["NAME", "URL", "CHAIN"],
                &all.iter().map(row).collect::<Vec<_>>(),
            ),
        }
    });
    Ok(())
}

fn remove(context: &Context, name: &str) -> Result {
    let folder = Testnet::at(&context.dir);
    let _lock = context
        .dir
        .exists()
        .then(|| lock_testnet(&folder))
        .transpose()?;
    let mut all = context.dir.remotes()?;
    let Some(index) = all.iter().position(|remote| remote.name == name) else {
        let (name, dir) = (concealed(name), context.dir.display());
        return Err(
            Failure::not_found(format!("no remote named {name:?} in {dir}"))
                .help("see `tintype remote list`"),
        );
    };
    let removed = all.remove(index);
    with_rollback(&[credentials::file(&context.dir)], || {
        credentials::store(&context.dir, &removed.url, &client::Credentials::default())?;
        Ok(write_remotes(&context.dir, all)?)
    })?;
    let text = || format!("removed {name}: {}", removed.url);
    context.out.result(&document(&removed), text);
    Ok(())
}

/// Unlike the file, it has `null` for what is not known.
fn document(remote: &Remote) -> Value {
    json!({
        "name": remote.name,
        "url": remote.url,
        "chain_id": remote.chain_id,
        "public_key": remote.public_key,
    })
}
