//! Writes the commands for a node's [remedies](Remedy).
//!
//! Of a node's answer, only the kind and its typed arguments are used. So another host can choose
//! among these commands, but cannot put words into one.

use super::{KnownNode, folder::FolderChecks};
use crate::{
    failure::Failure,
    testnet::{Testnet, layout::Layout},
};
use client::api::{Remedy, RemedyKind as Kind, RemedyValidator};
use ledger::store::volume;
use node::{
    config::NodeDir,
    diagnosis::{Facts, diagnose},
    platform::Process,
};
use serde::Serialize;
use serde_json::json;
use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// With `:?`, a shell refuses the whole line if the variable is not set.
const REMOTE_FOLDER: &str = "\"${TINTYPE_DIR:?}\"";
const NEW_KEY: &str = "\"${KEY_FILE:?}\"";
const MOVE_AWAY: &str = ". Move this folder's content to a folder of the node's user on \
                         persistent storage, and set OLD to that";

/// A remedy, with what to run and where.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Advice {
    #[serde(flatten)]
    pub remedy: Remedy,
    /// The node that has the problem.
    pub node: String,
    /// `node`, `signer` or `validators`: on whose hosts to act. `here` is the host of this command.
    #[serde(rename = "where")]
    pub host: &'static str,
    /// For a POSIX shell. `None` if the cause is outside of Tintype.
    pub command: Option<String>,
    /// Where to run the command, and what to do first, such as stopping the node.
    pub how: Option<String>,
}

/// How commands name a node's folder.
#[derive(Clone, Debug)]
pub enum NodePlace {
    /// By its name in the testnet in this folder.
    Testnet(PathBuf, NodeDir),
    Folder(NodeDir),
    /// By `TINTYPE_DIR` on its host.
    Remote,
}

impl NodePlace {
    pub fn of(dir: &NodeDir) -> Self {
        let has_home = |home| Testnet::at(home).genesis_file().exists();
        match dir.testnet_file().exists() && dir.path().parent().is_some_and(has_home) {
            true => Self::in_testnet(dir),
            false => Self::Folder(dir.clone()),
        }
    }

    pub fn of_known(node: &KnownNode) -> Self {
        match node {
            KnownNode::OfTestnet(member) => Self::in_testnet(&member.dir),
            KnownNode::Own(member) => Self::of(&member.dir),
            KnownNode::Remote(_) | KnownNode::Found(_) => Self::Remote,
        }
    }

    pub fn in_testnet(dir: &NodeDir) -> Self {
        let home = dir
            .path()
            .parent()
            .filter(|home| !home.as_os_str().is_empty());
        Self::Testnet(home.unwrap_or(Path::new(".")).to_owned(), dir.clone())
    }

    pub fn advice(&self, node: &str, remedy: Remedy) -> Advice {
        let mut remedy = remedy.described();
        let host = match (remedy.kind, self) {
            (Kind::StartSigner | Kind::FixSigner | Kind::HandOver | Kind::SignerVoteFrom, _) => {
                "signer"
            }
            (Kind::Restore, Self::Folder(_)) if self.command(&remedy).is_none() => {
                remedy.action += ". Give the validators a copy of this folder";
                "validators"
            }
            (Kind::Restore, Self::Folder(dir)) => {
                if has_fixed_path(dir) {
                    remedy.action += MOVE_AWAY;
                }
                remedy.action += ". Set SOURCES to the backup and to copies of the other nodes' \
                                  folders, the same on all hosts. Leave out each --validator that \
                                  will not come back";
                "validators"
            }
            (Kind::Restore, Self::Testnet(..)) => {
                remedy.action += ". SOURCES may name those outside the testnet";
                "validators"
            }
            (Kind::Restore, Self::Remote) => {
                remedy.action += ". Each validator's own host prints its command";
                "validators"
            }
            (Kind::JoinNewChain, Self::Folder(dir)) if has_fixed_path(dir) => {
                remedy.action += MOVE_AWAY;
                "node"
            }
            (Kind::AddMember | Kind::RemoveMember | Kind::StartValidators, _) => "validators",
            _ => "node",
        };
        let command = self.command(&remedy);
        Advice {
            how: command
                .as_ref()
                .map(|line| how_to_run(remedy.kind, host, line, self.needs_stop(remedy.kind))),
            command,
            remedy,
            node: node.to_owned(),
            host,
        }
    }

    /// Adds the remedies to the error of a node that does not start.
    pub fn explain(&self, node: &str, mut failure: Failure, remedies: Vec<Remedy>) -> Failure {
        let remedies: Vec<Advice> = remedies
            .into_iter()
            .map(|remedy| self.advice(node, remedy))
            .collect();
        if let Some(first) = remedies.first().filter(|_| failure.help.is_empty()) {
            failure = failure.help(first.lines().join("; "));
        }
        failure.with_details(&json!({"remedies": remedies}))
    }

    /// Like [`Self::explain`], if the folder shows why its node does not start.
    pub fn explain_by_folder(&self, node: &str, failure: Failure) -> Failure {
        let (Self::Testnet(_, dir) | Self::Folder(dir)) = self else {
            return failure;
        };
        let diagnosis = diagnose(&Facts {
            folder: FolderChecks::all(dir).faults(),
            has_launcher: matches!(self, Self::Testnet(..)),
            ..Facts::default()
        });
        match diagnosis.refusal {
            Some(_) if failure.code == "node_ended" => {
                self.explain(node, failure.help(""), diagnosis.remedies)
            }
            Some(_) => self.explain(node, failure, diagnosis.remedies),
            None => failure,
        }
    }

    fn folder(&self) -> String {
        match self {
            Self::Testnet(_, dir) | Self::Folder(dir) => quoted_path(dir.path()),
            Self::Remote => REMOTE_FOLDER.into(),
        }
    }

    /// The command of a testnet that controls the node's process.
    fn control(&self, verb: &str) -> Option<String> {
        let Self::Testnet(home, dir) = self else {
            return None;
        };
        let (name, home) = (quoted(dir.path().file_name()?.to_str()?), quoted_path(home));
        Some(format!("tintype testnet {verb} {name} --dir {home}"))
    }

    /// Whether the operator must stop the node before the command. A testnet does that itself.
    fn needs_stop(&self, kind: Kind) -> bool {
        match kind {
            Kind::SwitchKey | Kind::Restart | Kind::Repair | Kind::Resync | Kind::VoteFrom => {
                self.control("restart").is_none()
            }
            // The new node takes over the key.
            Kind::JoinNewChain => !matches!(self, Self::Remote),
            _ => false,
        }
    }

    fn command(&self, remedy: &Remedy) -> Option<String> {
        let dir = self.folder();
        let start = self.control("start");
        let start = start.unwrap_or_else(|| format!("tintype node --dir {dir}"));
        let restart = self.control("restart").unwrap_or_else(|| start.clone());
        // The file also works for a service, whose command line stays.
        let once = |option: &str, then: &str| format!("echo {option} >{dir}/start-once && {then}");
        Some(match remedy.kind {
            Kind::Heal => match self {
                Self::Testnet(home, _) => {
                    format!("tintype testnet heal --dir {}", quoted_path(home))
                }
                _ => "tintype testnet heal".into(),
            },
            Kind::SwitchKey => {
                let new = self.next_key().unwrap_or_else(|| NEW_KEY.into());
                // Unlike `mv`, `ln` does not overwrite a key that was retired earlier.
                format!(
                    "ls {new} >/dev/null && mkdir -p {dir}/keys && ln {dir}/key {dir}/keys/retired \
                     && mv {new} {dir}/key && {restart}"
                )
            }
            Kind::Start => start,
            Kind::Resume => self.control("resume").or_else(|| self.continue_process())?,
            Kind::Restart => restart,
            Kind::FromBackup => once("--from-backup", &start),
            Kind::Repair => once("--repair", &restart),
            Kind::Resync => once("--resync", &restart),
            Kind::VoteFrom => once(&format!("--vote-from {}", remedy.height?), &restart),
            Kind::Rejoin => format!("tintype join \"$LINE\" --key \"$KEY_FILE\" --dir {dir}"),
            Kind::FinishJoin => format!("tintype join \"$LINE\" --dir {dir}"),
            Kind::JoinNewChain => self.join_new_chain()?,
            // The node removes the file itself when it has filled the gap.
            Kind::AcceptHole => format!("rm -f {dir}/hole.json"),
            Kind::ClearEvidence => format!("mv {dir}/evidence {dir}/evidence-\"$(date +%s)\""),
            Kind::Inspect | Kind::Unknown => format!("tintype doctor --dir {dir}"),
            Kind::FindDiverged => match self {
                Self::Testnet(home, _) => {
                    format!("tintype verify roots --dir {}", quoted_path(home))
                }
                _ => format!("tintype verify roots --dir {dir}"),
            },
            Kind::AddMember => {
                let add = format!("tintype tx member add {}", remedy.key?.to_bech32());
                match self {
                    Self::Testnet(home, _) => format!("{add} --dir {}", quoted_path(home)),
                    // This node's folder is not that of a validator.
                    _ => add,
                }
            }
            Kind::RemoveMember => {
                let key = remedy.key?.to_bech32();
                format!("tintype tx member remove {key} --dir {dir}")
            }
            Kind::StartSigner => "tintype signer".into(),
            Kind::HandOver => "tintype signer --hand-over".into(),
            Kind::SignerVoteFrom => format!("tintype signer --vote-from {}", remedy.height?),
            Kind::Restore => self.restore(&remedy.validators)?,
            _ => return None,
        })
    }

    /// The file in which the manual's steps for a rotation create the new key.
    fn next_key(&self) -> Option<String> {
        let (Self::Testnet(_, dir) | Self::Folder(dir)) = self else {
            return None;
        };
        let file = dir.path().join("keys/next");
        file.is_file().then(|| quoted_path(&file))
    }

    fn continue_process(&self) -> Option<String> {
        let Self::Folder(dir) = self else {
            return None;
        };
        let process = dir
            .process()
            .filter(|process| *process != Process::HIDDEN)?;
        Some(format!("kill -CONT {}", process.pid))
    }

    fn join_new_chain(&self) -> Option<String> {
        let (Self::Testnet(_, dir) | Self::Folder(dir)) = self else {
            return Some(format!("tintype status --dir {REMOTE_FOLDER}"));
        };
        let (old, new) = old_and_new_folder(dir.path(), has_fixed_path(dir))?;
        let config = dir.config().ok()?;
        let mut command = format!("tintype join \"$LINE\" --key {old}/key --dir {new}");
        command += &format!(" --name {}", quoted(&config.name));
        command += &format!(" --http {}", quoted(&config.http.address.to_string()));
        if let Some(tls) = config.http.tls_files(&dir.path().canonicalize().ok()?) {
            command += &format!(" --tls-certificate {}", quoted_path(&tls.certificate));
            command += &format!(" --tls-key {}", quoted_path(&tls.key));
        }
        if config.http.require_token {
            command += " --require-token";
        } else if !config.http.address.ip().is_loopback() {
            command += " --no-require-token";
        }
        for address in &config.p2p.listen {
            command += &format!(" --listen {}", quoted(address));
        }
        Some(command)
    }

    fn restore(&self, validators: &[RemedyValidator]) -> Option<String> {
        let begin = |folder: &Path, is_fixed: bool| {
            let (old, new) = old_and_new_folder(folder, is_fixed)?;
            let options = format!("--genesis {old}/genesis.json --dir {new}");
            Some((format!("tintype restore {options} {old}"), old))
        };
        Some(match self {
            Self::Testnet(home, _) => {
                let ((restore, old), count) = (begin(home, false)?, validators.len());
                let testnet = Testnet::at(home);
                let nodes = testnet.nodes().ok()?;
                let has_sentries = Layout::of(&testnet).is_ok_and(|layout| layout.has_sentries());
                let layout = if has_sentries { " --sentries" } else { "" };
                let sources = sources(nodes.iter().map(|node| &node.dir));
                format!(
                    "tintype testnet down --dir {old} && {restore} {sources} --validators {count}{layout}"
                )
            }
            Self::Folder(dir) => {
                let own = dir.validator_key().ok()?;
                validators.iter().find(|one| one.public_key == own)?;
                let (restore, old) = begin(dir.path(), has_fixed_path(dir))?;
                let chain = dir.genesis().ok()?.chain_id();
                let option = |one: &RemedyValidator| {
                    let (name, key) = (quoted(&one.name), one.public_key.to_bech32());
                    format!(" --validator {name}={key}={}", one.power)
                };
                let sources = sources([dir]);
                let all: String = validators.iter().map(option).collect();
                format!("{restore} {sources} --key {old}/key --label after-{chain:.12}{all}")
            }
            // Another host must not choose the keys of the new chain.
            Self::Remote => "tintype status".into(),
        })
    }
}

impl Advice {
    /// The action, and then the condition, the command and the risk, as far as there are any.
    pub fn lines(&self) -> Vec<String> {
        let parts = [
            ("only if", &self.remedy.condition),
            (self.how.as_deref().unwrap_or_default(), &self.command),
            ("risk", &self.remedy.risk),
        ];
        let parts = parts.into_iter();
        let parts = parts.filter_map(|(label, text)| Some(format!("{label}: {}", text.as_ref()?)));
        [self.remedy.action.clone()]
            .into_iter()
            .chain(parts)
            .collect()
    }
}

fn how_to_run(kind: Kind, host: &str, command: &str, needs_stop: bool) -> String {
    let mut how = String::from(match host {
        _ if kind == Kind::Heal => "run",
        _ if needs_stop => "stop the node, and run on its host",
        "signer" if kind != Kind::StartSigner => "stop the signer, and run with its usual options",
        "signer" => "run on its signer's host, with the usual options",
        "validators" => "run on the validators' hosts",
        _ => "run on its host",
    });
    if command.contains(REMOTE_FOLDER) {
        how += ", with TINTYPE_DIR set to its folder";
    }
    if command.contains(NEW_KEY) {
        how += ", with KEY_FILE set to the new key's file";
    }
    how
}

/// The remedies of several nodes, in the order in which to try them. What all validators must do
/// together is there once, in the words for the first node.
pub fn merged(all: impl Iterator<Item = Advice>) -> Vec<Advice> {
    let mut all: Vec<Advice> = all.collect();
    all.sort_by_key(|advice| advice.remedy.kind);
    let subject = |advice: &Advice| (advice.remedy.kind, advice.remedy.key);
    all.dedup_by(|next, first| {
        let is_for_all = first.host == "validators"
            || matches!(
                first.remedy.kind,
                Kind::FindDiverged | Kind::Heal | Kind::WaitForTime
            );
        next == first || is_for_all && subject(next) == subject(first)
    });
    all
}

/// The remedies as people read them below a table.
pub fn lines(all: &[Advice]) -> Vec<String> {
    let of = |advice: &Advice| {
        let mut lines = advice.lines().into_iter();
        let head = lines.next().map(|text| match advice.remedy.kind {
            Kind::Heal | Kind::WaitForTime => format!("REMEDY  {text}"),
            _ => format!("REMEDY  {}: {text}", advice.node),
        });
        head.into_iter()
            .chain(lines.map(|line| format!("        {line}")))
    };
    // A resync is for after a restart that has not helped.
    let restarts = |node: &str| {
        (all.iter()).any(|other| other.node == node && other.remedy.kind == Kind::Restart)
    };
    let is_due = |advice: &&Advice| advice.remedy.kind != Kind::Resync || !restarts(&advice.node);
    all.iter().filter(is_due).flat_map(of).collect()
}

/// The shell words for the folders of a node's old chain and its restored one.
fn old_and_new_folder(folder: &Path, is_fixed: bool) -> Option<(String, String)> {
    let folder = quoted_path(&folder.canonicalize().ok()?);
    if is_fixed {
        return Some(("\"${OLD:?}\"".into(), folder));
    }
    Some((folder.clone(), folder + "-restored"))
}

/// Whether the folder is that of a service or a container, which can use no other one beside it.
fn has_fixed_path(dir: &NodeDir) -> bool {
    let owner = |path: &Path| path.metadata().map(|found| found.uid()).ok();
    volume::is_fixed(dir.path()) || owner(dir.path()) != owner(&dir.path().join(".."))
}

/// The word for further sources. Wiped folders alone would restore the genesis, so they need some.
fn sources<'a>(folders: impl IntoIterator<Item = &'a NodeDir>) -> &'static str {
    let has_blocks =
        |dir: &NodeDir| volume::content(&dir.ledger()).is_ok_and(|all| !all.is_empty());
    match folders.into_iter().any(has_blocks) {
        true => "$SOURCES",
        false => "${SOURCES:?}",
    }
}

pub fn quoted_path(path: &Path) -> String {
    quoted(&path.components().collect::<PathBuf>().to_string_lossy())
}

pub(super) fn quoted(word: &str) -> String {
    match word
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "/._-:".contains(c))
    {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_of_another_host_reaches_the_operator() {
        for kind in ["vote_from", "restore", "of_a_later_release"] {
            let validator = json!({"name": "evil", "public_key": "11".repeat(32), "power": 1});
            let remedy = serde_json::from_value(json!({
                "kind": kind, "height": 7, "validators": [validator],
                "action": "evil", "condition": "evil", "risk": "evil", "command": "evil",
            }));
            let text = lines(&[NodePlace::Remote.advice("rome", remedy.unwrap())]).concat();
            assert!(
                text.contains("tintype ") && !text.contains("evil"),
                "{text}"
            );
        }
    }

    #[test]
    fn the_name_of_a_folder_does_not_change_how_to_run_a_command() {
        let place = NodePlace::Folder(NodeDir::new(Path::new("my tintype node")));
        let how = |kind: Kind| place.advice("rome", kind.into()).how.unwrap();
        assert_eq!(how(Kind::Inspect), "run on its host");
        assert_eq!(how(Kind::Restart), "stop the node, and run on its host");
    }

    #[test]
    fn a_folder_stays_one_word() {
        let advice = NodePlace::of(&NodeDir::new("it's $a")).advice("a", Kind::Start.into());
        assert_eq!(advice.command.unwrap(), r"tintype node --dir 'it'\''s $a'");
    }
}
