//! Checks how values are encoded, and what is refused.

use super::*;

#[test]
fn integers_have_one_width_and_order() {
    assert_eq!(encode(&0x0102_0304_u32), [1, 2, 3, 4]);
    assert_eq!(encode(&7u64), [0, 0, 0, 0, 0, 0, 0, 7]);
}

/// The error has the message of the decoder, not the debug form of its variant.
#[test]
fn an_error_has_a_readable_message() {
    let not_text = decode::<String>(&encode(&vec![0xFF_u8]), 100).unwrap_err();
    let too_short = decode::<u64>(&[1], 10).unwrap_err().to_string();
    assert_eq!(too_short, "not a valid encoding: the data ends too early");
    #[derive(Debug, serde::Serialize, serde::Deserialize)]
    struct Rejected(#[serde(deserialize_with = "none")] u8);
    fn none<'de, D: serde::Deserializer<'de>>(_: D) -> Result<u8, D::Error> {
        Err(serde::de::Error::custom("too many of them"))
    }
    let message = decode::<Rejected>(&[1], 10).unwrap_err().to_string();
    assert_eq!(message, "not a valid encoding: too many of them");
    assert!(!not_text.to_string().contains("OtherString"), "{not_text}");
}

#[test]
fn refuses_trailing_bytes_long_input_and_other_encodings() {
    assert!(matches!(
        decode::<u8>(&[1, 2], 10),
        Err(CodecError::Malformed(_))
    ));
    assert!(matches!(
        decode::<u8>(&[1, 2], 1),
        Err(CodecError::TooLarge { found: 2, max: 1 })
    ));
    assert!(matches!(
        decode::<bool>(&[2], 10),
        Err(CodecError::Malformed(_))
    ));
    let unsorted = encode(&vec![(2u8, ()), (1u8, ())]);
    let result = decode::<std::collections::BTreeMap<u8, ()>>(&unsorted, 100);
    assert!(
        matches!(result, Err(CodecError::NotCanonical)),
        "{result:?}"
    );
}

/// Values just below and above each limit decode.
#[test]
fn every_value_fits_its_allocation_limit() {
    for step in [0x400, 0x4000, 0x4_0000, 0x40_0000] {
        for len in step - 8 - 2..=step - 8 + 2 {
            let text = encode(&"x".repeat(len));
            assert_eq!(decode::<String>(&text, usize::MAX).unwrap().len(), len);
            let list = encode(&vec![7u8; len]);
            assert_eq!(decode::<Vec<u8>>(&list, usize::MAX).unwrap().len(), len);
        }
    }
    let most = encode(&vec![(1u64, 2u32, false); (ENCODED_BYTES_MAX - 8) / 13]);
    assert!(decode::<Vec<(u64, u32, bool)>>(&most, usize::MAX).is_ok());
}

#[test]
fn the_first_field_decodes_alone() {
    let bytes = encode(&((7u64, 8u8), "and more"));
    assert_eq!(decode_first::<u64>(&bytes).unwrap(), 7);
    assert!(decode_first::<u64>(&bytes[..7]).is_err());
}

#[test]
fn a_length_beyond_the_input_is_refused() {
    let bytes = encode(&u64::MAX);
    assert!(decode::<Vec<u8>>(&bytes, 100).is_err());
    assert!(decode::<String>(&bytes, 100).is_err());
}
