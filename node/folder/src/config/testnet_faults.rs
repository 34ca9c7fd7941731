//! The file `faults.json` in a testnet's folder, which lists its partition and its slow links.

use super::{ConfigError, files::read_text};
use api_types::TestnetFault;
use ledger::store::disk::{self, write_atomic};
use std::{io, path::Path};

pub const FAULTS_FILE: &str = "faults.json";

/// Reads the faults of the testnet in this folder. A testnet without the file has none.
pub fn read_faults(testnet: &Path) -> Result<Vec<TestnetFault>, ConfigError> {
    let path = testnet.join(FAULTS_FILE);
    let text = match read_text(&path) {
        Err(ConfigError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
            return Ok(Vec::new());
        }
        text => text?,
    };
    let mut faults: Vec<TestnetFault> =
        serde_json::from_str(&text).map_err(|error| ConfigError::io(&path, error.into()))?;
    faults.retain(TestnetFault::is_network_fault);
    Ok(faults)
}

/// Without faults this removes the file.
pub fn write_faults(testnet: &Path, faults: &[TestnetFault]) -> Result<(), ConfigError> {
    let path = testnet.join(FAULTS_FILE);
    if !faults.is_empty() {
        write_atomic(&path, serde_json::json!(faults).to_string().as_bytes())?;
    } else if path.exists() {
        disk::remove_file(&path)?;
    }
    Ok(())
}
