//! `tintype token`: manages the tokens with which apps use a node's API.

use crate::{
    failure::{Failure, Result},
    files::with_rollback,
    names::token_file::read_token,
    nodes::context::Context,
    output::table::table,
    testnet::{LocalNode, lock::lock_testnet},
};
use clap::{Subcommand, ValueEnum};
use ledger::text::secrets::concealed;
use node::config::{
    StoredToken, TOKEN_PREFIX, TOKENS_MAX, TokenScope, hash_token, is_name, read_tokens,
};
use serde_json::json;

#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token, and print it once; the node stores only its hash
    Add {
        /// Name of the new token
        name: String,
        /// What it allows
        #[arg(long)]
        scope: Scope,
        /// Accept the token in this file, created on another node, instead of generating one
        #[arg(long, value_name = "FILE")]
        token_file: Option<std::path::PathBuf>,
    },
    /// List the names and scopes of the tokens
    #[command(alias = "ls")]
    List,
    /// Revoke a token; a running node closes the streams that use it
    #[command(alias = "rm")]
    Remove {
        /// Name of the token
        name: String,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Scope {
    /// Read the chain and the metrics
    Read,
    /// Also submit signed transactions
    Send,
    /// Also change the node
    Admin,
}

pub fn run(context: &Context, command: &TokenCommand) -> Result {
    let nodes = nodes(context)?;
    let is_change = !matches!(command, TokenCommand::List);
    let _lock = is_change
        .then(|| lock_testnet(context.dir.files()))
        .transpose()?;
    let read = |node: LocalNode| Ok((read_tokens(&node.dir.tokens_file())?, node));
    let files = nodes.into_iter().map(read).collect::<Result<Vec<_>>>()?;
    match command {
        TokenCommand::Add {
            name,
            scope,
            token_file,
        } => {
            let given = token_file.as_ref().map(|file| read_token(context, file));
            add(context, files, (name, given.transpose()?), *scope)
        }
        TokenCommand::List => {
            list(context, &files);
            Ok(())
        }
        TokenCommand::Remove { name } => remove(context, files, name),
    }
}

type Files = Vec<(Vec<StoredToken>, LocalNode)>;

/// The node of the folder, or those of the testnet that `--node` names, or all of these.
fn nodes(context: &Context) -> Result<Vec<LocalNode>> {
    let nodes = match context.nodes.as_slice() {
        [] => context.local_nodes()?,
        names => {
            let node = |name: &String| {
                let (dir, name) = (context.node_dir(Some(name))?, name.clone());
                Ok(LocalNode { name, dir })
            };
            names.iter().map(node).collect::<Result<_>>()?
        }
    };
    match nodes.is_empty() {
        true => Err(
            Failure::usage("tokens are in a node's folder, and there is none here")
                .help("run this on the node's host, with --dir"),
        ),
        false => Ok(nodes),
    }
}

fn add(
    context: &Context,
    files: Files,
    (name, given): (&str, Option<String>),
    scope: Scope,
) -> Result {
    if !is_name(name) || name.starts_with(TOKEN_PREFIX) {
        return Err(Failure::usage("invalid name for a token")
            .help("use 1 to 64 letters, digits, '-', '_' and '.'"));
    }
    for (tokens, node) in &files {
        if tokens.iter().any(|token| token.name == name) {
            let message = format!("{} has a token named {name}", node.name);
            return Err(
                Failure::failed("exists", message).help("remove it, or choose another name")
            );
        }
        if tokens.len() >= TOKENS_MAX {
            return Err(Failure::usage(format!(
                "a node can have {TOKENS_MAX} tokens"
            )));
        }
    }
    let scope = match scope {
        Scope::Read => TokenScope::Read,
        Scope::Send => TokenScope::Send,
        Scope::Admin => TokenScope::Admin,
    };
    let (random, mut stored) = StoredToken::new(name, scope);
    let token = given.unwrap_or_else(|| random.clone());
    stored.sha256 = hash_token(&token);
    // The hash of a weaker secret could be guessed, and one under two names would outlive its removal.
    let mut known = files.iter().flat_map(|(tokens, _)| tokens);
    if !token.starts_with(TOKEN_PREFIX)
        || token.len() != random.len()
        || known.any(|other| other.sha256 == stored.sha256)
    {
        return Err(Failure::usage(
            "--token-file has no token of `tintype token add`, or one that is here already",
        ));
    }
    let paths = Vec::from_iter(files.iter().map(|(_, node)| node.dir.tokens_file()));
    with_rollback(&paths, || {
        for (mut tokens, node) in files {
            tokens.push(stored.clone());
            node.dir.write_tokens(tokens)?;
        }
        let document = json!({"name": name, "scope": scope, "token": token});
        context.out.result(&document, || token.clone());
        // The token cannot be shown again.
        context.out.check_written()
    })
}

fn list(context: &Context, files: &Files) {
    let (mut documents, mut rows) = (Vec::new(), Vec::new());
    for (tokens, node) in files {
        for StoredToken { name, scope, .. } in tokens {
            documents.push(json!({"name": name, "scope": scope, "node": node.name}));
            rows.push(vec![name.clone(), scope.to_string(), node.name.clone()]);
        }
    }
    context
        .out
        .result(&json!({"tokens": documents}), || match rows.is_empty() {
            true => "no tokens; create one with `tintype token add NAME --scope read`".into(),
            false => table(&["NAME", "SCOPE", "NODE"], &rows),
        });
}

fn remove(context: &Context, mut files: Files, name: &str) -> Result {
    files.retain(|(tokens, _)| tokens.iter().any(|token| token.name == name));
    if files.is_empty() {
        let message = format!("no token named {:?}", concealed(name));
        return Err(Failure::not_found(message).help("see `tintype token list`"));
    }
    for (mut tokens, node) in files {
        tokens.retain(|token| token.name != name);
        node.dir.write_tokens(tokens)?;
    }
    context
        .out
        .result(&json!({"name": name}), || format!("removed {name}"));
    Ok(())
}
