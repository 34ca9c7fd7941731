//! The engine as a program of its own, for tests that find no `tintype` of their version.

mod engine;

fn main() -> std::io::Result<()> {
    engine::serve()
}
