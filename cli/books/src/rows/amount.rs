//! Reads a number as a spreadsheet writes it, if it can mean only one thing.

/// A program that wrote a larger number with a fraction had it as a float, and may have rounded it.
const FLOAT_EXACT_MAX: u64 = 1 << 53;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AmountError {
    NotANumber,
    NotWhole,
    Other(&'static str),
}

impl AmountError {
    pub const fn text(self) -> &'static str {
        match self {
            Self::NotANumber => "it is not a number",
            Self::NotWhole => "an amount is a whole number, and is never rounded",
            Self::Other(text) => text,
        }
    }
}

pub(super) struct Decimal<'a> {
    pub whole: u64,
    /// The digits after the decimal mark.
    pub fraction: &'a str,
    /// The decimal mark of its convention, if it shows one. `1,500,000` implies the point.
    pub mark: Option<char>,
}

impl Decimal<'_> {
    pub fn as_whole(&self) -> Result<u64, AmountError> {
        match self.fraction.bytes().all(|digit| digit == b'0') {
            true => self.exact(self.whole).map_err(AmountError::Other),
            false => Err(AmountError::NotWhole),
        }
    }

    /// Returns the amount that it stands for, unless that may have lost digits.
    pub const fn exact(&self, amount: u64) -> Result<u64, &'static str> {
        match !self.fraction.is_empty() && amount > FLOAT_EXACT_MAX {
            true => {
                Err("so large a number with a fraction may have been rounded; write only digits")
            }
            false => Ok(amount),
        }
    }
}

/// `is_decimal_mark` decides about a single point or comma before three digits. `None` refuses it.
pub(super) fn parse(
    text: &str,
    is_decimal_mark: impl Fn(char) -> Option<bool>,
) -> Result<Decimal<'_>, AmountError> {
    if let Ok(whole) = text.parse() {
        return Ok(Decimal {
            whole,
            fraction: "",
            mark: None,
        });
    }
    if text.starts_with(['-', '\u{2212}', '(']) || text.ends_with('-') {
        return Err(AmountError::Other("an amount cannot be negative"));
    }
    let text = text.trim_start_matches(['+', '\'']);
    if text
        .split_once(['e', 'E'])
        .is_some_and(|(before, _)| before.replace(',', ".").parse::<f64>().is_ok())
    {
        return Err(AmountError::Other(
            "a number with an exponent may have lost digits; format the column as a plain number",
        ));
    }
    let marks: Vec<char> = text.chars().filter(|c| !c.is_ascii_digit()).collect();
    let mut groups: Vec<&str> = text.split(|c: char| !c.is_ascii_digit()).collect();
    let is_mark = |c: &char| ".,_' \u{a0}\u{202f}\u{2009}\u{2019}".contains(*c);
    if !marks.iter().all(is_mark) || groups.iter().any(|group| group.is_empty()) {
        return Err(AmountError::NotANumber);
    }
    let last = groups.last().copied().unwrap_or_default();
    let has_fraction = match *marks.as_slice() {
        [mark @ ('.' | ',')] if last.len() == 3 && is_grouped(&groups) => is_decimal_mark(mark)
            .ok_or(AmountError::Other(match mark {
                '.' => {
                    "the point may group digits or begin a fraction; write 1500 or 1.5000 for 1.500"
                }
                _ => {
                    "the comma may group digits or begin a fraction; write 1500 or 1,5000 for 1,500"
                }
            }))?,
        ['.' | ','] => true,
        [.., before, mark @ ('.' | ',')] => before != mark,
        _ => false,
    };
    let fraction = groups.pop_if(|_| has_fraction).unwrap_or_default();
    let separators = &marks[..groups.len() - 1];
    let is_regular = is_grouped(&groups) && separators.iter().all(|c| *c == separators[0]);
    if !(separators.is_empty() || is_regular) {
        return Err(AmountError::Other(
            "its digits are not in groups of three; leave out the thousands separators",
        ));
    }
    let mark = match (marks.last(), has_fraction) {
        (Some('.'), true) | (Some(','), false) => Some('.'),
        (Some(','), true) | (Some('.'), false) => Some(','),
        _ => None,
    };
    let whole = groups
        .concat()
        .parse()
        .map_err(|_| AmountError::Other("the largest amount is 18446744073709551615"))?;
    Ok(Decimal {
        whole,
        fraction,
        mark,
    })
}

fn is_grouped(groups: &[&str]) -> bool {
    groups.split_first().is_some_and(|(first, rest)| {
        first.len() <= 3 && !first.starts_with('0') && rest.iter().all(|group| group.len() == 3)
    })
}
