//! Random numbers from the operating system, for keys, salts and names.
//!
//! Both functions panic if the system gives none, because nothing else is safe to use in a key.

#[expect(clippy::expect_used, reason = "no caller can continue without them")]
pub fn fill(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the operating system gives random numbers");
}

pub fn number() -> u64 {
    let mut bytes = [0; 8];
    fill(&mut bytes);
    u64::from_le_bytes(bytes)
}
