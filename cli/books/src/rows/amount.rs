//! Reads a whole number as a spreadsheet writes it, if it can mean only one thing.

/// A program that wrote a larger number with a fraction had it as a float, and may have rounded it.
const FLOAT_EXACT_MAX: u64 = 1 << 53;

const NOT_WHOLE: &str = "an amount is a whole number, and is never rounded";

pub(super) fn parse(
    text: &str,
    is_json: bool,
    may_have_decimal_comma: bool,
) -> Result<u64, &'static str> {
    if let Ok(plain) = text.parse() {
        return Ok(plain);
    }
    if text.starts_with(['-', '\u{2212}', '(']) || text.ends_with('-') {
        return Err("an amount cannot be negative");
    }
    let text = text.trim_start_matches(['+', '\'']);
    if text
        .split_once(['e', 'E'])
        .is_some_and(|(before, _)| before.replace(',', ".").parse::<f64>().is_ok())
    {
        return Err(
            "a number with an exponent may have lost digits; format the column as a plain number",
        );
    }
    let marks: Vec<char> = text.chars().filter(|c| !c.is_ascii_digit()).collect();
    let mut groups: Vec<&str> = text.split(|c: char| !c.is_ascii_digit()).collect();
    let is_mark = |c: &char| ".,_' \u{a0}\u{202f}\u{2009}\u{2019}".contains(*c);
    if !marks.iter().all(is_mark) || groups.iter().any(|group| group.is_empty()) {
        return Err("it is not a number; write only digits, without a unit");
    }
    let last = groups.last().copied().unwrap_or_default();
    let may_group = last.len() == 3 && is_grouped(&groups) && !is_json;
    let has_fraction = match marks.as_slice() {
        ['.'] if may_group => {
            return Err("the point may group digits or begin a fraction; write only digits");
        }
        [','] if may_group && may_have_decimal_comma => {
            return Err("the comma may group digits or begin a fraction; write only digits");
        }
        [','] => !may_group,
        ['.'] => true,
        [.., before, mark @ ('.' | ',')] => before != mark,
        _ => false,
    };
    if has_fraction
        && groups
            .pop()
            .is_some_and(|digits| digits.bytes().any(|digit| digit != b'0'))
    {
        return Err(NOT_WHOLE);
    }
    let separators = &marks[..groups.len() - 1];
    let is_regular = is_grouped(&groups) && separators.iter().all(|c| *c == separators[0]);
    if !(separators.is_empty() || is_regular) {
        return Err("its digits are not in groups of three; write only digits");
    }
    match groups.concat().parse() {
        Ok(number) if has_fraction && number > FLOAT_EXACT_MAX => {
            Err("so large a number with a fraction may have been rounded; write only digits")
        }
        Ok(number) => Ok(number),
        Err(_) => Err("the largest amount is 18446744073709551615"),
    }
}

fn is_grouped(groups: &[&str]) -> bool {
    groups.split_first().is_some_and(|(first, rest)| {
        first.len() <= 3 && !first.starts_with('0') && rest.iter().all(|group| group.len() == 3)
    })
}
