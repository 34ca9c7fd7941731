//! Which setting wins, and what is refused. These tests read no file and open no connection.

use super::*;

const CONFIG: &str = "\
# a comment
[default]
region = eu-west-1 ; another
aws_access_key_id = old
aws_secret_access_key = old
aws_session_token = old
[profile  backup]
Region=eu-north-1
endpoint_url = https://all.test
services = own
ca_bundle = /ca.pem
[services own]
s3 =
  endpoint_url = http://s3.test:9000
sts =
  endpoint_url = https://sts.test
[profile company]
sso_session = work
[profile assumed]
role_arn = arn:1
aws_access_key_id = a
aws_secret_access_key = b
[profile pod]
role_arn = arn:2
web_identity_token_file = /token
[profile program]
credential_process = /bin/vault
[profile half]
aws_access_key_id = a
[profile instance]
region = eu-west-3
";
const CREDENTIALS: &str = "\
[default]\r
aws_access_key_id = me\r
aws_secret_access_key = a#b=\r
[backup]
  aws_access_key_id = backup
  aws_secret_access_key = c
  aws_session_token = d
";
const OWN_KEYS: &str = "AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=y";

fn variables(line: &str) -> Variables {
    let pairs = line.split_whitespace().filter_map(|w| w.split_once('='));
    pairs.map(|(k, v)| (k.to_owned(), v.to_owned())).collect()
}

fn resolved(line: &str) -> Result<Variables> {
    let read = |path: &Path| match path.to_str().unwrap() {
        "/h/.aws/config" => Ok(CONFIG.to_owned()),
        "/h/.aws/credentials" => Ok(CREDENTIALS.to_owned()),
        "/h/other" => Ok("[default]\naws_access_key_id=e\naws_secret_access_key=f".into()),
        "/broken" => Ok("[default]\nmy-secret".into()),
        "/locked/.aws/config" => Err(io::ErrorKind::PermissionDenied.into()),
        _ => Err(io::ErrorKind::NotFound.into()),
    };
    resolve(variables(&format!("HOME=/h {line}")), read)
}

/// An empty value in `wanted` means that the variable is not set.
#[track_caller]
fn assert_gives(line: &str, wanted: &str) {
    let found = resolved(line).unwrap();
    for (name, value) in variables(wanted) {
        assert_eq!(found.get(&name).map_or("", |v| v), value, "{name}");
    }
}

#[test]
fn a_profile_gives_credentials_region_and_server() {
    assert_gives(
        "AWS_SESSION_TOKEN=stray AWS_PROFILE=",
        "AWS_ACCESS_KEY_ID=me AWS_SECRET_ACCESS_KEY=a#b= AWS_SESSION_TOKEN= AWS_REGION=eu-west-1",
    );
    assert_gives(
        "AWS_PROFILE=backup AWS_ALLOW_HTTP=1",
        "AWS_ACCESS_KEY_ID=backup AWS_SESSION_TOKEN=d AWS_REGION=eu-north-1 \
         AWS_ENDPOINT_URL_S3=http://s3.test:9000 AWS_CA_BUNDLE=/ca.pem",
    );
    assert_gives("AWS_SHARED_CREDENTIALS_FILE=~/other", "AWS_ACCESS_KEY_ID=e");
    assert_gives("AWS_CONFIG_FILE=/none", "AWS_ACCESS_KEY_ID=me AWS_REGION=");
    assert_gives("AWS_PROFILE=pod", "AWS_WEB_IDENTITY_TOKEN_FILE=/token");
    assert_gives("AWS_PROFILE=instance", "AWS_ACCESS_KEY_ID=");
}

#[test]
fn the_environment_wins() {
    let own = "AWS_DEFAULT_REGION=r AWS_ENDPOINT=https://e.test";
    assert_gives(
        &format!("AWS_PROFILE=backup {OWN_KEYS} {own}"),
        "AWS_ACCESS_KEY_ID=x AWS_SESSION_TOKEN= AWS_REGION=r AWS_ENDPOINT_URL_S3=https://e.test",
    );
    for other in ["AWS_PROFILE=company", "AWS_PROFILE=none", "HOME=/locked"] {
        assert_gives(&format!("{OWN_KEYS} {other}"), "AWS_ACCESS_KEY_ID=x");
    }
    assert_gives("AWS_ACCESS_KEY_ID=x", "AWS_SECRET_ACCESS_KEY=");
}

#[test]
fn what_cannot_be_used_is_named() {
    for (line, why) in [
        ("AWS_PROFILE=none", "no AWS profile none"),
        ("AWS_PROFILE=company", "uses sso_session"),
        ("AWS_PROFILE=assumed", "uses role_arn"),
        ("AWS_PROFILE=program", "uses credential_process"),
        ("AWS_PROFILE=half", "only one of its two keys"),
        ("AWS_PROFILE=backup", "not encrypted"),
        ("AWS_PROFILE=backup AWS_ALLOW_HTTP=0", "not encrypted"),
        ("AWS_CONFIG_FILE=/broken", "/broken: line 2"),
        ("HOME=/locked", "permission denied"),
        (
            "HOME=/none AWS_EC2_METADATA_DISABLED=true",
            "no credentials",
        ),
    ] {
        let failure = resolved(line).unwrap_err();
        assert_eq!(failure.code, "usage");
        assert!(failure.message.contains(why), "{line}: {failure}");
        assert!(!failure.message.contains("my-secret"));
    }
}

#[test]
fn plain_http_is_allowed_with_the_usual_words() {
    for word in ["1", "true", "TRUE", "yes", "on"] {
        let line = format!("AWS_ENDPOINT=http://e.test AWS_ALLOW_HTTP={word}");
        assert_gives(&line, "AWS_ENDPOINT_URL_S3=http://e.test");
    }
}
