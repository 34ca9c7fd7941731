//! Keeps secrets that were typed in the wrong place out of error messages.
//!
//! A seed looks like any hash, so the place decides: text that was meant as a name, a path or an
//! option is shortened, and the ids that a command has understood are not.

/// Names, numbers and prefixes have fewer hex digits in a row, and half of a seed has this many.
const SECRET_DIGITS_MIN: usize = 24;
/// As many digits stay as show which argument is meant.
const SHOWN_DIGITS: usize = 4;

/// Shortens long runs of hex digits, and removes the body of a PEM key.
pub fn concealed(text: &str) -> String {
    if let Some((before, _)) = text.split_once("PRIVATE KEY") {
        return format!("{before}PRIVATE KEY...");
    }
    let parts = text.split_inclusive(|c: char| !c.is_ascii_hexdigit());
    let shortened = parts.map(|part| {
        let end = part.trim_start_matches(|c: char| c.is_ascii_hexdigit());
        match part.len() - end.len() >= SECRET_DIGITS_MIN {
            true => format!("{part:.SHOWN_DIGITS$}...{end}"),
            false => part.to_owned(),
        }
    });
    shortened.collect()
}

/// Replaces `user:password@` in each URL.
pub fn without_passwords(text: &str) -> String {
    let words = text.split_inclusive(' ').map(|word| {
        let (scheme, rest) = word.split_once("://")?;
        let (user, host) = rest.rsplit_once('@')?;
        // A password may have a slash, but what follows a colon in a port is a number.
        let (name, password) = user.split_once(':')?;
        let is_port = password
            .split_once('/')
            .is_some_and(|(port, _)| port.parse::<u16>().is_ok());
        (!name.contains('/') && !is_port).then(|| format!("{scheme}://***@{host}"))
    });
    let pairs = words.zip(text.split_inclusive(' '));
    pairs
        .map(|(masked, word)| masked.unwrap_or_else(|| word.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_shortened_also_with_a_typing_error() {
        let half = "9f".repeat(16);
        assert_eq!(concealed(&format!("'0x{half}{half}'")), "'0x9f9f...'");
        assert_eq!(concealed(&format!("{half}o{half}")), "9f9f...o9f9f...");
        assert_eq!(
            concealed("-----BEGIN PRIVATE KEY-----\nMC4C"),
            "-----BEGIN PRIVATE KEY..."
        );
        assert_eq!(
            concealed("grün deadbeef 18446744073709551616"),
            "grün deadbeef 18446744073709551616"
        );
    }

    #[test]
    fn only_the_password_of_a_url_is_replaced() {
        assert_eq!(
            without_passwords("at s3://id:se/cret@b/p now"),
            "at s3://***@b/p now"
        );
        for text in [
            "s3://bucket/prefix@100",
            "http://host:80/a@b",
            "s3://b/a:b@7",
        ] {
            assert_eq!(without_passwords(text), text);
        }
    }
}
