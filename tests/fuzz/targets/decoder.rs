//! The code of all fuzz targets. Each target runs the decoder with its name.

#![no_main]

use std::{env, fs, path::Path};
use tests::decoders;

const RUN: fn(&[u8]) -> bool = decoders::named(env!("CARGO_BIN_NAME")).run;
const SEEDS: fn() -> Vec<Vec<u8>> = decoders::named(env!("CARGO_BIN_NAME")).seeds;

libfuzzer_sys::fuzz_target!(
    init: write_seeds(),
    |bytes: &[u8]| {
        RUN(bytes);
    }
);

/// Writes the decoder's samples into the folder that `TINTYPE_FUZZ_SEEDS` names. A fuzzer cannot
/// find a valid signature or hash by itself.
fn write_seeds() {
    let Some(folder) = env::var_os("TINTYPE_FUZZ_SEEDS") else {
        return;
    };
    for (number, seed) in SEEDS().iter().enumerate() {
        let path = Path::new(&folder).join(format!("seed-{number}"));
        fs::write(path, seed).expect("the folder of the seeds is writable");
    }
}
