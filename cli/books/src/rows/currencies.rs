//! The codes, signs and words by which files name a currency.

/// The columns that name the currency of their row.
pub const CURRENCY_COLUMNS: [&str; 5] = [
    "currency",
    "currency code",
    "currency_code",
    "currencycode",
    "ccy",
];

/// The signs that say by themselves that an amount is in the chain's unit.
const PLAIN_SIGNS: [(&str, &str); 2] = [("€", "EUR"), ("£", "GBP")];
const SIGN_CHARACTERS: [char; 7] = ['€', '£', '$', '¥', '￥', '₹', '₩'];

/// Codes with their other spellings, many of which several currencies share.
const SPELLINGS: [(&str, &[&str]); 20] = [
    ("AUD", &["$", "A$", "AU$", "dollar", "dollars"]),
    ("BRL", &["R$"]),
    ("CAD", &["$", "C$", "CA$", "dollar", "dollars"]),
    ("CHF", &["francs"]),
    ("CNY", &["¥", "￥", "RMB"]),
    ("CZK", &[]),
    ("DKK", &["kr"]),
    ("EUR", &["€", "euro", "euros"]),
    ("GBP", &["£", "pounds"]),
    ("HKD", &["$", "HK$", "dollar", "dollars"]),
    ("INR", &["₹", "rupees"]),
    ("JPY", &["¥", "￥"]),
    ("KRW", &["₩"]),
    ("MXN", &["$", "MX$", "pesos"]),
    ("NOK", &["kr"]),
    ("NZD", &["$", "NZ$", "dollar", "dollars"]),
    ("PLN", &[]),
    ("SEK", &["kr"]),
    ("SGD", &["$", "S$", "dollar", "dollars"]),
    ("USD", &["$", "US$", "dollar", "dollars"]),
];

/// Further ISO 4217 codes. Some are also words, so they count only in a column for the unit.
const FURTHER_CODES: &str = "AED ARS BDT BGN BHD CLP COP CRC DOP DZD EGP ETB GEL GHS HUF IDR ILS \
    IQD IRR ISK JOD KES KWD KZT LKR MAD MYR NGN OMR PEN PHP PKR QAR RON RSD RUB SAR THB TND TRY \
    TWD TZS UAH UGX UYU UZS VND XAF XOF ZAR";

/// The code for `€` or `£`. Any other text stays as it is.
pub(super) fn code_of(text: &str) -> &str {
    let found = PLAIN_SIGNS.iter().find(|(sign, _)| *sign == text);
    found.map_or(text, |(_, code)| code)
}

/// Whether a text such as `$` or `usd` can stand for the currency with this code.
pub(super) fn can_mean(text: &str, code: &str) -> bool {
    let is_text = |spelling: &&str| spelling.eq_ignore_ascii_case(text);
    is_text(&code)
        || SPELLINGS
            .iter()
            .any(|(own, others)| *own == code && others.iter().any(is_text))
}

/// Whether a text is the code or a sign of a well-known currency.
pub(super) fn is_currency(text: &str) -> bool {
    let has_sign = text.ends_with(SIGN_CHARACTERS);
    SPELLINGS
        .iter()
        .any(|(code, others)| code.eq_ignore_ascii_case(text) || has_sign && others.contains(&text))
}

/// Like [`is_currency`], but also true for words such as `dollars`, and for rarer codes.
pub(super) fn may_be_currency(text: &str) -> bool {
    SPELLINGS.iter().any(|(code, _)| can_mean(text, code))
        || FURTHER_CODES
            .split(' ')
            .any(|code| code.eq_ignore_ascii_case(text))
}

fn is_in_currency_name(c: char) -> bool {
    c.is_ascii_alphabetic() || SIGN_CHARACTERS.contains(&c)
}

/// The number in a cell, and the currency before or after it.
pub(super) fn split_currency(text: &str) -> (&str, &str) {
    match (
        text.trim_start_matches(is_in_currency_name),
        text.trim_end_matches(is_in_currency_name),
    ) {
        ("", _) => (text, ""),
        (number, _) if number != text => (number.trim(), &text[..text.len() - number.len()]),
        (_, number) => (number.trim(), &text[number.len()..]),
    }
}
