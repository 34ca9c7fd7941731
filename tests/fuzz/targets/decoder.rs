//! The code of all fuzz targets. Each target runs the decoder with its name.

#![no_main]

use std::{env, fs, path::Path};

libfuzzer_sys::fuzz_target!(
    init: write_seeds(),
    |bytes: &[u8]| tests::decoders::run(env!("CARGO_BIN_NAME"), bytes)
);

/// Writes the decoder's samples into the folder that `TINTYPE_FUZZ_SEEDS` names. A fuzzer cannot
/// find a valid signature or hash by itself.
fn write_seeds() {
    let Some(folder) = env::var_os("TINTYPE_FUZZ_SEEDS") else {
        return;
    };
    let mut decoders = tests::decoders::ALL.iter();
    let decoder = decoders.find(|decoder| decoder.name == env!("CARGO_BIN_NAME"));
    let seeds = decoder.expect("each target has a decoder").seeds;
    for (number, seed) in seeds().iter().enumerate() {
        let path = Path::new(&folder).join(format!("seed-{number}"));
        fs::write(path, seed).expect("the folder of the seeds is writable");
    }
}
