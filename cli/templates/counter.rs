//! A counter that anybody can raise, and that only its owner can reset.

use serde::Deserialize;
use tintype_sdk::{Result, amount, caller, emit, ensure, get, methods, owner, put};

methods!(add, count, reset);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Add {
    by: Option<u64>,
}

/// Adds 1, or as much as `by` says. Returns the new count.
fn add(Add { by }: Add) -> Result<u64> {
    ensure!(amount() == 0, "the counter takes no money");
    let count = count()?.checked_add(by.unwrap_or(1));
    let count = count.ok_or("the counter would overflow")?;
    put("count", &count)?;
    emit("added", &count)?;
    Ok(count)
}

fn count() -> Result<u64> {
    Ok(get("count")?.unwrap_or(0))
}

fn reset() -> Result {
    ensure!(amount() == 0, "the counter takes no money");
    ensure!(
        Some(caller()) == owner(),
        "only the owner may reset the counter"
    );
    put("count", &0)
}

#[cfg(test)]
mod tests {
    use tintype_sdk::{json, testing::Chain};

    #[test]
    fn anybody_adds() {
        let mut chain = Chain::new();
        assert_eq!(chain.call("bob", "add", ()).unwrap().result, 1);
        let called = chain.call("carol", "add", json!({"by": 2})).unwrap();
        assert_eq!(called.events, [("added".into(), json!(3))]);
        assert_eq!(chain.query("count", ()), Ok(json!(3)));
    }

    #[test]
    fn only_the_owner_resets() {
        let mut chain = Chain::new();
        chain.call("bob", "add", ()).unwrap();
        let refused = chain.call("bob", "reset", ()).unwrap_err();
        assert_eq!(refused, "only the owner may reset the counter");
        chain.call("alice", "reset", ()).unwrap();
        assert_eq!(chain.record("count"), Some(json!(0)));
    }
}
