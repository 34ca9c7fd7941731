//! Shows the amounts in a message about a low balance in the chain's unit.
//!
//! Nodes send these amounts only as text, which released programs may read. So the text stays as
//! it is in the API and in JSON, and the amounts are recognised here by the words around them.

use super::Names;
use ledger::currency::Unit;

const BEFORE_AMOUNT: [&str; 6] = [
    "balance is ",
    "balance was ",
    "balance is below ",
    "balance was below ",
    "sender has ",
    "needs ",
];
const AFTER_AMOUNT: [&str; 6] = [
    " to transfer",
    " as the deposit",
    " as deposits",
    " for the fee",
    " for fees",
    " for the operations",
];

impl Names {
    /// The message of a failure, for people. Only a code about a balance makes it ask a node.
    pub fn show_failure(&self, code: Option<&str>, message: &str) -> String {
        if code.is_some_and(|code| code.starts_with("insufficient_"))
            && let Some(unit) = self.shown_unit()
        {
            return in_unit(message, unit);
        }
        message.to_owned()
    }
}

fn in_unit(message: &str, unit: &Unit) -> String {
    let mut shown = String::new();
    let mut rest = message;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let (before, tail) = rest.split_at(start);
        rest = tail.trim_start_matches(|c: char| c.is_ascii_digit());
        let digits = &tail[..tail.len() - rest.len()];
        let is_amount = BEFORE_AMOUNT.iter().any(|words| before.ends_with(words))
            || AFTER_AMOUNT.iter().any(|words| rest.starts_with(words));
        shown.push_str(before);
        match digits.parse() {
            Ok(amount) if is_amount => shown.push_str(&unit.show(amount)),
            _ => shown.push_str(digits),
        }
    }
    shown + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_amounts_get_the_unit() {
        let message = "operation 2 of 3: balance is 5, needs 120: 100 to transfer, 20 for the fee";
        assert_eq!(
            in_unit(message, &Unit::new("EUR", 2).unwrap()),
            "operation 2 of 3: balance is 0.05 EUR, needs 1.20 EUR: 1.00 EUR to transfer, 0.20 EUR for the fee"
        );
    }
}
