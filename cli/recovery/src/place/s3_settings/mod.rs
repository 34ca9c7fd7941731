//! Finds the server, the region and the credentials for S3 as the AWS command line does: a variable
//! of the environment wins over `~/.aws/credentials`, and that over `~/.aws/config`.
//!
//! The result has the form of variables, because the S3 library understands those. Without
//! credentials in it, the library asks the container or the instance that it runs on.

mod profile;
#[cfg(test)]
mod tests;

use crate::error::usage;
use client::{Error, Result};
use profile::Section;
use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

pub type Variables = BTreeMap<String, String>;

/// The first one that is set counts.
const ENDPOINTS: [&str; 3] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"];
const KEYS: [&str; 2] = ["aws_access_key_id", "aws_secret_access_key"];
const WEB_IDENTITY: [&str; 2] = ["role_arn", "web_identity_token_file"];
/// Ways to get credentials that need a browser or a further service.
const UNSUPPORTED: [&str; 4] = ["role_arn", "sso_session", "sso_start_url", "login_session"];

/// Completes the variables of the environment with the profile that they choose. `read` reads a
/// file.
///
/// # Errors
/// `usage` if a file or the profile cannot be used, or the server has no TLS and that is not allowed.
pub fn resolve(
    mut variables: Variables,
    read: impl Fn(&Path) -> io::Result<String>,
) -> Result<Variables> {
    variables.retain(|_, value| !value.is_empty());
    let name = first_of(&variables, &["AWS_PROFILE", "AWS_DEFAULT_PROFILE"]);
    let name = name.unwrap_or("default").to_owned();
    let profile = read_profile(&variables, &name, &read)?;
    if !has_credentials(&variables) {
        add_credentials(&mut variables, &name, &profile)?;
    }
    let settings: [(&[&str], &[&str]); 3] = [
        (&["AWS_REGION", "AWS_DEFAULT_REGION"], &["region"]),
        (&ENDPOINTS, &["s3.endpoint_url", "endpoint_url"]),
        (&["AWS_CA_BUNDLE"], &["ca_bundle"]),
    ];
    for (names, in_profile) in settings {
        if let Some(value) = first_of(&variables, names).or(first_of(&profile, in_profile)) {
            let value = value.to_owned();
            variables.retain(|name, _| !names.contains(&name.as_str()));
            variables.insert(names[0].to_owned(), value);
        }
    }
    check_encryption(&variables)?;
    if is_on(&variables, "AWS_EC2_METADATA_DISABLED")
        && !has_credentials(&variables)
        && !variables
            .keys()
            .any(|v| v.starts_with("AWS_CONTAINER_CREDENTIALS_"))
    {
        return Err(usage("found no credentials for S3")
            .help("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"));
    }
    Ok(variables)
}

fn first_of<'a>(values: &'a BTreeMap<String, String>, names: &[&str]) -> Option<&'a str> {
    names
        .iter()
        .find_map(|name| values.get(*name))
        .map(|v| &**v)
}

/// Understands the same words as the S3 library.
fn is_on(variables: &Variables, name: &str) -> bool {
    let value = variables.get(name).map(|value| value.to_ascii_lowercase());
    matches!(value.as_deref(), Some("1" | "true" | "on" | "yes" | "y"))
}

/// Half of a pair of keys counts, so that it is reported and not completed from elsewhere.
fn has_credentials(variables: &Variables) -> bool {
    let has = |name: &&str| variables.contains_key(&variable_for(name));
    KEYS.iter().any(has) || WEB_IDENTITY.iter().all(has) || is_on(variables, "AWS_SKIP_SIGNATURE")
}

fn variable_for(setting: &str) -> String {
    format!("AWS_{}", setting.trim_start_matches("aws_")).to_ascii_uppercase()
}

/// The settings of a profile from both files. Credentials in the environment need no profile, so
/// with them it may be missing or out of reach, as for a service without a home.
fn read_profile(
    variables: &Variables,
    name: &str,
    read: &impl Fn(&Path) -> io::Result<String>,
) -> Result<Section> {
    let is_optional = has_credentials(variables);
    let sections = |variable: &str, default: &str| {
        let text = variables.get(variable).map_or(default, String::as_str);
        let path = match (text.strip_prefix("~/"), variables.get("HOME")) {
            (Some(rest), Some(home)) => Path::new(home).join(rest),
            (Some(_), None) => return Ok(BTreeMap::new()),
            (None, _) => PathBuf::from(text),
        };
        let text = match read(&path) {
            Ok(text) => text,
            Err(error) => match error.kind() {
                io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => String::new(),
                io::ErrorKind::PermissionDenied if is_optional => String::new(),
                _ => return Err(unusable(&path, variable, &error.to_string())),
            },
        };
        let bad_line = |line| format!("line {line} is not `[NAME]`, or `NAME = VALUE` below that");
        profile::parse(&text).map_err(|line| unusable(&path, variable, &bad_line(line)))
    };
    let mut config = sections("AWS_CONFIG_FILE", "~/.aws/config")?;
    let mut credentials = sections("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials")?;
    let found = [
        config.remove("default").filter(|_| name == "default"),
        config.remove(&format!("profile {name}")),
        credentials.remove(name),
    ];
    if name != "default" && !is_optional && found.iter().all(Option::is_none) {
        let help = format!(
            "add [{name}] to ~/.aws/credentials or [profile {name}] to ~/.aws/config, or unset AWS_PROFILE"
        );
        return Err(usage(format!("there is no AWS profile {name}")).help(help));
    }
    let mut profile = Section::new();
    for section in found.into_iter().flatten() {
        // A token belongs to the keys beside it.
        if section.contains_key(KEYS[0]) {
            profile.remove("aws_session_token");
        }
        profile.extend(section);
    }
    if let Some(services) = profile.get("services") {
        let heading = format!("services {services}");
        let missing = || {
            usage(format!(
                "the AWS profile {name} needs a section [{heading}]"
            ))
        };
        profile.extend(config.remove(&heading).ok_or_else(missing)?);
    }
    Ok(profile)
}

fn unusable(path: &Path, variable: &str, why: &str) -> Error {
    usage(format!("cannot use {}: {why}", path.display())).help(format!(
        "correct the file, or name another one with {variable}"
    ))
}

fn add_credentials(variables: &mut Variables, name: &str, profile: &Section) -> Result {
    let has = |setting: &&str| profile.contains_key(*setting);
    let unsupported = |setting: &str| {
        let message = format!("the AWS profile {name} uses {setting}, which is not supported");
        let help = format!(
            "put its credentials into the environment: eval \"$(aws configure export-credentials --profile {name} --format env)\""
        );
        Err(usage(message).help(help))
    };
    let settings = if WEB_IDENTITY.iter().all(has) {
        [WEB_IDENTITY[0], WEB_IDENTITY[1], "role_session_name"]
    } else if let Some(setting) = UNSUPPORTED.into_iter().find(has) {
        return unsupported(setting);
    } else if KEYS.iter().all(has) {
        [KEYS[0], KEYS[1], "aws_session_token"]
    } else if KEYS.iter().any(has) {
        let message = format!("the AWS profile {name} has only one of its two keys");
        return Err(usage(message).help(format!("set {}", KEYS.join(" and "))));
    } else if has(&"credential_process") {
        return unsupported("credential_process");
    } else {
        return Ok(());
    };
    for setting in settings {
        match profile.get(setting) {
            Some(value) => variables.insert(variable_for(setting), value.clone()),
            None => variables.remove(&variable_for(setting)),
        };
    }
    Ok(())
}

/// Rejects a server without TLS, unless the user allows it. The library would only report a
/// "builder error".
fn check_encryption(variables: &Variables) -> Result {
    let is_plain = |url: &&str| url.to_ascii_lowercase().starts_with("http://");
    match first_of(variables, &ENDPOINTS).filter(is_plain) {
        Some(url) if !is_on(variables, "AWS_ALLOW_HTTP") => {
            let message = format!("the S3 endpoint {url} is not encrypted");
            Err(usage(message).help("use https, or set AWS_ALLOW_HTTP=true"))
        }
        _ => Ok(()),
    }
}
