//! The engine as a program of its own, for tests that find no `tintype` of their version.

fn main() -> std::io::Result<()> {
    ledger::test_engine::serve(std::io::stdin().lock(), std::io::stdout())
}
