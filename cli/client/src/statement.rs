//! The statement of an account: its balance before a period, each movement, and its balance after.
//!
//! The lines are the word of one node, so their `verified` is false. The balances are proven where a
//! node still has their states, and then the lines must add up to their difference. Otherwise the
//! period is extended to the latest state, and the balances are computed back from there.

use crate::{CATCH_UP_TIMEOUT, Client, Error, ErrorKind, ProofChecker, Result, clock, paths};
use api_types::{Account, AccountMovements, HeightRange, PlacedMovement, parse_time};
use ledger::{
    genesis::Genesis,
    hash::Address,
    heights::{Heights, merged, within},
    text::parse_number,
    units::{Amount, Height},
};
use serde::Serialize;
use serde_json::Value;
use std::time::{Duration, Instant};

/// The most lines of a statement. They take about 200 MB.
pub const STATEMENT_LINES_MAX: usize = 1_000_000;
pub(crate) const INDEX_POLL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Statement {
    pub address: Address,
    /// The first and the last height of the period.
    pub since: Height,
    pub until: Height,
    /// The balance before `since`. `None` if it is neither proven nor can be computed.
    pub opening: Option<Amount>,
    /// Oldest first.
    pub lines: Vec<StatementLine>,
    /// The balance after `until`. `None` like `opening`.
    pub closing: Option<Amount>,
    /// Whether both balances and all lines are known. It is false while the chain, as far as the nodes
    /// have it, has not passed a time that was given as `until`.
    pub complete: bool,
    /// Whether no later block can add a line: `until` was a height, or a certified block is after it.
    pub closed: bool,
    /// The heights of which lines may be missing. They can be after the period, if the closing
    /// balance had to be computed from them.
    pub missing: Vec<HeightRange>,
    /// What the missing lines add up to, if both balances are known.
    pub unexplained: Option<i128>,
    pub proven: ProvenParts,
    /// Whether the period ends in the future, by the local clock.
    #[serde(skip)]
    is_running: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct StatementLine {
    #[serde(flatten)]
    pub movement: PlacedMovement,
    /// What it adds to the balance.
    pub change: i128,
    /// The balance after it, unless lines are missing.
    pub balance: Option<Amount>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ProvenParts {
    pub opening: bool,
    pub closing: bool,
    /// Whether the lines add up to the difference of two proven balances.
    pub sum: bool,
}

/// A balance, as a state has it.
#[derive(Clone, Copy)]
struct Anchor {
    height: Height,
    balance: Amount,
    is_proven: bool,
}

/// Requests the statement of an account. `since` and `until` are heights, or times such as
/// `2026-03` and `2026-03-31T18:00+02:00`; both are included. `others` are asked if `client` lacks
/// a part, and the statement that lacks the fewest heights is returned.
///
/// # Errors
/// That of [`Statement::check_complete`], unless [`ProofChecker::allow_incomplete`] is
/// set. `verification_failed` if the lines contradict the proven balances, and `too_large` for more
/// than [`STATEMENT_LINES_MAX`] lines.
pub fn get_statement(
    (checker, client): (&ProofChecker<'_>, &Client),
    others: impl IntoIterator<Item = Client>,
    address: &Address,
    since: Option<&str>,
    until: Option<&str>,
) -> Result<Statement> {
    let parameters = [("since", since), ("until", until)].into_iter();
    let given =
        parameters.filter_map(|(name, text)| Some(format!("{name}={}", paths::encoded(text?))));
    let period = Vec::from_iter(given).join("&");
    let time = until.and_then(parse_time);
    let is_running = time.is_some_and(|time| time.end > clock::now().0);
    let of_node = |checker: &ProofChecker<'_>, client: &Client| {
        let mut present = None;
        if until.is_none() || is_running {
            present = checker.current_height()?;
        }
        let mut found = of_node(checker, client, address, &period, present)?;
        found.is_running = is_running;
        found.closed = match until.and_then(parse_time) {
            Some(time) => has_passed(checker, client, found.until, time.end)?,
            None => until.is_some(),
        };
        if until.is_some() && !found.closed {
            // The balance at that time is not known yet.
            (found.complete, found.proven.closing) = (false, false);
        }
        if since.and_then(parse_time).is_some() && !found.closed && found.since > found.until {
            // Nor has the period begun.
            found.proven = ProvenParts::default();
        }
        let differs = |asked: Option<&str>, got: Height| {
            asked
                .and_then(|text| parse_number(text).ok())
                .is_some_and(|asked| asked.max(1) != got.0.max(1))
        };
        match differs(since.or(Some("1")), found.since) || differs(until, found.until) {
            true => Err(checker.invalid_answer("it is for other heights than requested")),
            false => Ok(found),
        }
    };
    let mut best = of_node(checker, client)?;
    let lacking = |one: &Statement| {
        let sizes = one.missing.iter().map(|gap| gap.to.0 - gap.from.0 + 1);
        (
            !one.closed,
            sizes.sum::<u64>(),
            std::cmp::Reverse(one.until),
        )
    };
    let mut others = others.into_iter();
    while !best.complete
        && let Some(other) = others.next()
    {
        match of_node(&checker.asking(&other), &other) {
            Ok(found) if found.complete || lacking(&found) < lacking(&best) => best = found,
            _ => {}
        }
    }
    if !checker.allow_incomplete {
        best.check_complete()?;
    }
    Ok(best)
}

impl Statement {
    /// # Errors
    /// `incomplete` unless both balances and all lines are known. A period that is still running
    /// needs them only up to the present.
    pub fn check_complete(&self) -> Result {
        if self.complete || self.is_running && self.missing.is_empty() {
            return Ok(());
        }
        let gaps = self.missing.iter();
        let gaps = Vec::from_iter(gaps.map(|gap| format!("{} to {}", gap.from, gap.to))).join(", ");
        let (why, help) = if gaps.is_empty() {
            (
                "a block after the period, so they may be behind".into(),
                "leave out `until`, or ask again later",
            )
        } else {
            (
                format!("all movements of the blocks {gaps}"),
                "add a node that has executed these blocks, begin after them, or use `tintype mirror`",
            )
        };
        let message = format!("the statement is incomplete: no node that was asked has {why}");
        Err(Error::new(ErrorKind::NotVerified, "incomplete", message)
            .help(format!("{help}; `allow_incomplete` accepts a part"))
            .with_details(&serde_json::json!({"missing": self.missing})))
    }
}

/// Whether `last` is the last block before the time `end`, as the next certified block shows.
fn has_passed(checker: &ProofChecker<'_>, client: &Client, last: Height, end: u64) -> Result<bool> {
    let time_of = |height: Height| match crate::light_block(client, &height.to_string()) {
        Err(error) if matches!(&*error.code, "not_found" | "future_height") => Ok(None),
        block => checker.verified_time(block?, height).map(Some),
    };
    if last > Height::GENESIS && time_of(last)?.is_none_or(|time| time >= end) {
        return Err(checker.invalid_answer("it is for another period than requested"));
    }
    Ok(time_of(last.next())?.is_some_and(|time| time >= end))
}

fn of_node(
    checker: &ProofChecker<'_>,
    client: &Client,
    address: &Address,
    period: &str,
    present: Option<Height>,
) -> Result<Statement> {
    let path = paths::account_movements(address);
    // No transaction is before this position, so the answer has only the heights.
    let get_period = || client.get::<AccountMovements>(&format!("{path}?{period}&before=0-0"));
    let (mut first, deadline) = (get_period()?, Instant::now() + CATCH_UP_TIMEOUT);
    // The URL may also lead to a node that is behind.
    while let Some(present) = present.filter(|present| first.until < *present) {
        if Instant::now() >= deadline {
            return Err(client.behind(first.until, present));
        }
        std::thread::sleep(INDEX_POLL);
        first = get_period()?;
    }
    let (since, until) = (first.since, first.until);
    let before = since.previous().unwrap_or_default();
    let closing = match kept(balance_at(checker, client, address, Some(until)))? {
        Some(closing) => closing,
        // Any later state will do, because the lines lead from there back to the period.
        None => balance_at(&checker.clone().any_age(), client, address, None)?,
    };
    let opening = kept(balance_at(checker, client, address, Some(before)))?;
    if before > until || closing.height < until {
        return Err(checker.invalid_answer("its period does not fit its states"));
    }
    let path = format!("{path}?since={since}&until={}", closing.height);
    let listed = Listed::get(
        checker,
        client,
        address,
        &path,
        (since, until, closing.height),
    )?;
    listed
        .into_statement(address, (since, until), opening, closing)
        .ok_or_else(|| {
            checker.invalid_answer("its movements do not add up to the account's balances")
        })
}

/// `None` if the node no longer has the state, or the block that proves it.
fn kept(anchor: Result<Anchor>) -> Result<Option<Anchor>> {
    match anchor {
        Err(error) if matches!(&*error.code, "pruned" | "unverified") => Ok(None),
        anchor => anchor.map(Some),
    }
}

fn balance_at(
    checker: &ProofChecker<'_>,
    client: &Client,
    address: &Address,
    height: Option<Height>,
) -> Result<Anchor> {
    if height == Some(Height::GENESIS) {
        let own = checker.trusted_genesis().cloned();
        let is_proven = own.is_some();
        let genesis: Genesis = own.map_or_else(|| client.get(paths::GENESIS), Ok)?;
        let account = genesis.accounts.iter().find(|one| one.address == *address);
        return match genesis.continues {
            Some(_) => Err(Error::new(
                ErrorKind::Refused,
                "pruned",
                "the chain continues another one",
            )),
            None => Ok(Anchor {
                height: Height::GENESIS,
                balance: account.map_or(Amount(0), |account| account.balance),
                is_proven,
            }),
        };
    }
    let checker = height
        .into_iter()
        .fold(checker.asking(client), ProofChecker::at_height);
    let path = paths::account(address) + &paths::query(height.map(|at| at.0), &["proof=true"]);
    match checker.get_verified::<Account>(&path, address) {
        Ok((answer, is_proven)) => Ok(Anchor {
            height: answer.state_proof.height,
            balance: answer.account.balance,
            is_proven,
        }),
        Err(error) => match error.details.get("height").and_then(Value::as_u64) {
            Some(height) if error.code == "not_found" => Ok(Anchor {
                height: Height(height),
                balance: Amount(0),
                is_proven: error.details.get("verified") == Some(&Value::Bool(true)),
            }),
            _ => Err(error),
        },
    }
}

/// What a node lists from the start of the period up to the state of the closing anchor.
#[derive(Default)]
struct Listed {
    /// Those of the period, newest first.
    lines: Vec<StatementLine>,
    /// The sum of the changes after the period.
    later: i128,
    missing: Heights,
}

impl Listed {
    fn get(
        checker: &ProofChecker<'_>,
        client: &Client,
        address: &Address,
        path: &str,
        (since, until, top): (Height, Height, Height),
    ) -> Result<Self> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let mut page: AccountMovements = client.get(path)?;
        // Under load, the index of a history lags behind the blocks.
        let lags = |page: &AccountMovements| page.missing.last().is_some_and(|gap| gap.to == top);
        while lags(&page) && Instant::now() < deadline {
            std::thread::sleep(INDEX_POLL);
            page = client.get(path)?;
        }
        let (mut listed, mut below) = (Self::default(), (top.next(), 0));
        loop {
            let gaps = page.missing.iter().map(|gap| gap.from..=gap.to);
            listed.missing = within(&merged(gaps.chain(listed.missing)), &[since..=top]);
            let places = page.movements.iter().map(|one| (one.height, one.index));
            let is_within = |place: (Height, u32)| since <= place.0 && place < below;
            if !places.clone().is_sorted_by(|newer, older| newer >= older)
                || !places.clone().all(is_within)
            {
                return Err(checker.invalid_answer("its movements are out of order"));
            }
            for movement in page.movements {
                listed.add(address, movement, until)?;
            }
            let Some(next) = page.next else {
                return Ok(listed);
            };
            // Positions must fall, or a faulty node could keep this loop running for ever.
            below = crate::history::position(&next)
                .filter(|next| is_within(*next))
                .ok_or_else(|| checker.invalid_answer("its pages are out of order"))?;
            page = client.get(&format!("{path}&before={}", paths::encoded(&next)))?;
        }
    }

    fn add(&mut self, address: &Address, mut movement: PlacedMovement, until: Height) -> Result {
        movement.movement.verified = Some(false);
        let change = movement.movement.change_of(address);
        if movement.height > until {
            self.later += change;
        } else if self.lines.len() < STATEMENT_LINES_MAX {
            self.lines.push(StatementLine {
                movement,
                change,
                balance: None,
            });
        } else {
            let message = format!("the statement has more than {STATEMENT_LINES_MAX} lines");
            return Err(Error::new(ErrorKind::Refused, "too_large", message)
                .help("choose a shorter period, or use `tintype mirror`"));
        }
        Ok(())
    }

    /// `None` if nothing is missing, and it does not add up.
    fn into_statement(
        mut self,
        address: &Address,
        (since, until): (Height, Height),
        first: Option<Anchor>,
        last: Anchor,
    ) -> Option<Statement> {
        self.lines.reverse();
        let sum: i128 = self.lines.iter().map(|line| line.change).sum();
        let has_lines = self.missing.iter().all(|gap| *gap.start() > until);
        let has_later = self.missing.iter().all(|gap| *gap.end() <= until);
        let of = |anchor: Anchor| i128::from(anchor.balance.0);
        let forward = first.filter(|_| has_lines).map(|first| of(first) + sum);
        let backward = has_later.then(|| of(last) - self.later);
        if forward
            .zip(backward)
            .is_some_and(|(one, other)| one != other)
        {
            return None;
        }
        let closing = backward.or(forward);
        let opening = first
            .map(of)
            .or(closing.filter(|_| has_lines).map(|closing| closing - sum));
        let amount = |number: i128| u64::try_from(number).ok().map(Amount);
        let checked =
            |number: Option<i128>| number.map_or(Some(None), |number| amount(number).map(Some));
        if let Some(mut balance) = opening.filter(|_| has_lines) {
            for line in &mut self.lines {
                balance += line.change;
                line.balance = Some(amount(balance)?);
            }
        }
        let complete = has_lines && closing.is_some();
        let is_opening_proven = first.is_some_and(|first| first.is_proven);
        let proven = ProvenParts {
            opening: is_opening_proven,
            closing: last.is_proven && last.height == until,
            sum: is_opening_proven && last.is_proven && self.missing.is_empty(),
        };
        Some(Statement {
            address: *address,
            since,
            until,
            opening: checked(opening)?,
            lines: self.lines,
            closing: checked(closing)?,
            complete,
            closed: false,
            missing: Vec::from_iter(self.missing.iter().filter(|_| !complete).map(Into::into)),
            unexplained: opening
                .zip(closing)
                .map(|(opening, closing)| closing - opening - sum),
            proven,
            is_running: false,
        })
    }
}
