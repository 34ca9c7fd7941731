//! The lights of a crossing. The ledger itself refuses conflicting greens, whatever a controller sends.
//!
//! The owner sets up the directions, the pairs of them that conflict, and the controllers. A direction
//! gets green only when all that conflict with it have been red for the clearing time. That is counted
//! in blocks, which a proposer cannot shift. A busy chain makes them faster, so a real light must keep
//! its own minimum times, too.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use tintype_sdk::{
    Address, Result, amount, caller, emit, ensure, get, height, json, methods, owner, put,
};

methods!(setup, green, red, lights);

const DIRECTIONS_MAX: usize = 32;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Plan {
    conflicts: Vec<(String, String)>,
    controllers: BTreeSet<Address>,
    clearing_blocks: u64,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Light {
    is_green: bool,
    /// The height of its last change.
    since: u64,
}

impl Plan {
    fn get() -> Result<Self> {
        Ok(get("plan")?.ok_or("the crossing is not set up")?)
    }

    fn directions(&self) -> BTreeSet<&str> {
        let pairs = self.conflicts.iter();
        pairs.flat_map(|(a, b)| [a.as_str(), b]).collect()
    }

    fn conflicting<'a>(&'a self, direction: &'a str) -> impl Iterator<Item = &'a str> {
        let pairs = self.conflicts.iter().flat_map(|(a, b)| [(a, b), (b, a)]);
        pairs.filter_map(move |(a, b)| (a == direction).then_some(b.as_str()))
    }
}

fn light(direction: &str) -> Result<Light> {
    Ok(get(&format!("light/{direction}"))?.ok_or(format!("there is no direction {direction}"))?)
}

fn switch(direction: &str, is_green: bool) -> Result {
    let since = height();
    put(&format!("light/{direction}"), &Light { is_green, since })
}

/// All lights begin with red.
fn setup(plan: Plan) -> Result {
    ensure!(amount() == 0, "the crossing takes no money");
    ensure!(
        Some(caller()) == owner(),
        "only the owner may set the crossing up"
    );
    ensure!(
        get::<Plan>("plan")?.is_none(),
        "the crossing is set up already"
    );
    ensure!(
        plan.directions().len() <= DIRECTIONS_MAX,
        "there may be {DIRECTIONS_MAX} directions"
    );
    for direction in plan.directions() {
        switch(direction, false)?;
    }
    put("plan", &plan)
}

fn green(direction: String) -> Result {
    let plan = Plan::get()?;
    for other in plan.conflicting(&direction) {
        let Light { is_green, since } = light(other)?;
        ensure!(
            !is_green,
            "{other} is green, and conflicts with {direction}"
        );
        let clear_at = since.saturating_add(plan.clearing_blocks);
        ensure!(
            height() >= clear_at,
            "{other} is clearing until height {clear_at}"
        );
    }
    change(&plan, &direction, true)
}

fn red(direction: String) -> Result {
    change(&Plan::get()?, &direction, false)
}

/// Repeating a command changes nothing, so that it does not prolong the clearing time.
fn change(plan: &Plan, direction: &str, is_green: bool) -> Result {
    ensure!(amount() == 0, "the crossing takes no money");
    ensure!(
        plan.controllers.contains(&caller()),
        "only a controller may switch lights"
    );
    if light(direction)?.is_green == is_green {
        return Ok(());
    }
    switch(direction, is_green)?;
    emit(
        "switched",
        &json!({"direction": direction, "is_green": is_green}),
    )
}

fn lights() -> Result<BTreeMap<String, Light>> {
    let plan = Plan::get()?;
    let directions = plan.directions().into_iter();
    directions
        .map(|name| Ok((name.to_owned(), light(name)?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use tintype_sdk::{json, testing::Chain};

    /// Bob and carol control it, and north is green.
    fn crossing() -> Chain {
        let mut chain = Chain::new();
        let plan = json!({
            "conflicts": [["north", "east"], ["south", "east"]],
            "controllers": [chain.address("bob"), chain.address("carol")],
            "clearing_blocks": 3,
        });
        chain.call("alice", "setup", plan).unwrap();
        chain.skip_blocks(3);
        chain.call("bob", "green", "north").unwrap();
        chain
    }

    #[test]
    fn no_controller_gets_a_conflicting_green() {
        let mut chain = crossing();
        assert_eq!(
            chain.call("carol", "green", "east").unwrap_err(),
            "north is green, and conflicts with east"
        );
        chain.call("carol", "green", "south").unwrap();
        assert_eq!(
            chain.call("dave", "red", "south").unwrap_err(),
            "only a controller may switch lights"
        );
        assert_eq!(
            chain.call("bob", "green", "west").unwrap_err(),
            "there is no direction west"
        );
        let lights = chain.query("lights", ()).unwrap();
        assert_eq!(
            ["north", "east", "south"].map(|name| &lights[name]["is_green"]),
            [true, false, true]
        );
    }

    #[test]
    fn green_waits_for_the_clearing_time() {
        let mut chain = crossing();
        chain.call("bob", "red", "north").unwrap();
        chain.call("carol", "red", "north").unwrap();
        assert!(
            chain
                .call("carol", "green", "east")
                .unwrap_err()
                .starts_with("north is clearing")
        );
        chain.call("carol", "green", "east").unwrap();
    }
}
