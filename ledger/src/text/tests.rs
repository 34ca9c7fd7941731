//! The forms that are read, and those that are refused.

use super::*;
use crate::{test_chain::key, units::Amount};

#[test]
fn every_form_of_an_address_or_key_gives_the_same_bytes() {
    let (address, public_key) = (key(1).address(), key(1).public_key());
    let forms = |hex: String, checked: String| {
        let upper = [hex.to_uppercase(), checked.to_uppercase()];
        [format!("0x{hex}"), hex, checked].into_iter().chain(upper)
    };
    for text in forms(address.to_string(), address.to_bech32()) {
        assert_eq!(text.parse(), Ok(address), "{text}");
        assert_eq!(serde_json::from_value(text.into()).ok(), Some(address));
    }
    for text in forms(public_key.to_string(), public_key.to_bech32()) {
        assert_eq!(text.parse(), Ok(public_key), "{text}");
        assert_eq!(serde_json::from_value(text.into()).ok(), Some(public_key));
    }
    assert_eq!(serde_json::json!(address), address.to_string());
}

#[test]
fn one_is_not_taken_for_the_other() {
    let (address, public_key) = (key(1).address(), key(1).public_key());
    let refused = parse_address(&public_key.to_bech32());
    assert_eq!(refused, Err(IdentityError::IsPublicKey));
    let refused = parse_public_key(&address.to_bech32());
    assert_eq!(refused, Err(IdentityError::IsAddress));
}

#[test]
fn any_changed_or_missing_character_is_noticed() {
    let text = key(1).address().to_bech32();
    for at in "tt1".len()..text.len() {
        let others = ('0'..='9')
            .chain('a'..='z')
            .chain('A'..='Z')
            .map(String::from);
        for other in others.chain([String::new()]) {
            let mut typed = text.clone();
            typed.replace_range(at..=at, &other);
            if typed != text {
                assert_eq!(
                    parse_address(&typed),
                    Err(IdentityError::Checksum),
                    "{typed}"
                );
            }
        }
    }
}

#[test]
fn numbers_may_be_grouped_but_never_guessed() {
    for (text, number) in [
        ("0", 0),
        ("+7", 7),
        ("1_000", 1000),
        ("12,000,005", 12_000_005),
    ] {
        assert_eq!(parse_number(text), Ok(number));
    }
    let refused: [(NumberError, &[&str]); 5] = [
        (NumberError::Comma, &["1,5", "0,500", "1000,000", "1,0_0"]),
        (NumberError::Point, &["1.000", "1,000.5"]),
        (NumberError::Negative, &["-3", "-3.5"]),
        (NumberError::TooLarge, &["18446744073709551616"]),
        (
            NumberError::Malformed,
            &["", "1,", "_1", "1e3", "0x10", "1 000"],
        ),
    ];
    for (why, texts) in refused {
        for text in texts {
            assert_eq!(parse_number(text), Err(why), "{text}");
        }
    }
}

#[test]
fn a_json_number_may_be_a_string_but_no_fraction() {
    let read = |json| serde_json::from_str::<Amount>(json).ok();
    for json in ["9007199254740993", r#""9007199254740993""#] {
        assert_eq!(read(json), Some(Amount(9_007_199_254_740_993)));
    }
    for json in [
        "1.5",
        "-1",
        r#""""#,
        r#""1,5""#,
        "null",
        "18446744073709551616",
    ] {
        assert_eq!(read(json), None, "{json}");
    }
}

#[test]
fn hex_digits_have_no_prefix() {
    assert_eq!(from_hex("0aFf"), Ok(vec![0x0a, 0xff]));
    assert_eq!(from_hex(""), Ok(Vec::new()));
    for text in ["0x0a", "0X0a", "0x", "0", "0g", "é"] {
        assert!(from_hex(text).is_err(), "{text}");
    }
    let digits = "ab".repeat(32);
    assert!(Identity::parse(&format!("0X{digits}")).is_ok());
    assert!(Identity::parse(&format!("0x0x{digits}")).is_err());
}
