//! The outages that this node has observed, and their file.

#[cfg(test)]
mod tests;

use api_types::{AbsentValidator, Outage, Outages};
use ledger::units::{Height, TimestampMs};
use std::{io::ErrorKind, path::Path};

/// Outages that are kept. This is more than there are validators, so none that lasts is dropped.
const OUTAGES_MAX: usize = 1000;

/// Newest first.
#[derive(Debug, Default)]
pub struct OutageLog {
    outages: Vec<Outage>,
    /// Whether the file lacks a change.
    pub is_unsaved: bool,
}

impl OutageLog {
    /// Reads the outages of earlier runs. A file that cannot be read is set aside.
    pub fn read(file: &Path) -> Self {
        let read = std::fs::read(file).and_then(|text| Ok(serde_json::from_slice(&text)?));
        let Outages { outages } = read.unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                let is_kept = std::fs::rename(file, file.with_extension("damaged")).is_ok();
                let file = file.display();
                tracing::warn!(%file, %error, is_kept, "cannot read the list of outages: starting a new list");
            }
            Outages::default()
        });
        Self {
            outages,
            is_unsaved: false,
        }
    }

    pub fn list(&self) -> Outages {
        Outages {
            outages: self.outages.clone(),
        }
    }

    /// Begins and ends outages so that exactly those of `absent` last, and returns the ended ones.
    /// A validator whose outage is known already gets its beginning from there.
    pub fn update(
        &mut self,
        absent: &mut [AbsentValidator],
        height: Height,
        now: TimestampMs,
    ) -> Vec<Outage> {
        let mut ended = Vec::new();
        for outage in self.outages.iter_mut().filter(|o| o.to.is_none()) {
            // While this node did not watch, the validator may have been back for a while.
            let continues = |validator: &AbsentValidator| {
                validator.address == outage.address
                    && validator.last_vote_height <= Some(outage.from_height)
            };
            if absent.iter().any(continues) {
                continue;
            }
            let again = absent.iter().find(|v| v.address == outage.address);
            let (height, time) = again.map_or((height, now), |again| {
                (again.last_vote_height.unwrap_or(height), again.absent_since)
            });
            outage.to_height = Some(height.max(outage.from_height));
            outage.to = Some(time.max(outage.from));
            self.is_unsaved = true;
            ended.push(outage.clone());
        }
        for validator in absent {
            let mut lasting = self.outages.iter().filter(|outage| outage.to.is_none());
            match lasting.find(|outage| outage.address == validator.address) {
                Some(outage) => {
                    validator.absent_since_height = outage.from_height;
                    validator.absent_since = outage.from;
                }
                None => self.begin(validator),
            }
        }
        ended
    }

    fn begin(&mut self, validator: &mut AbsentValidator) {
        // Otherwise reports that contradict each other would end this outage at each update.
        let voted = validator.last_vote_height.unwrap_or_default();
        validator.absent_since_height = validator.absent_since_height.max(voted);
        let outage = Outage {
            name: validator.name.clone(),
            address: validator.address,
            public_key: validator.public_key,
            from_height: validator.absent_since_height,
            to_height: None,
            from: validator.absent_since,
            to: None,
        };
        let newer = self.outages.iter().take_while(|o| o.from > outage.from);
        self.outages.insert(newer.count(), outage);
        while self.outages.len() > OUTAGES_MAX
            && let Some(oldest) = self.outages.iter().rposition(|o| o.to.is_some())
        {
            self.outages.remove(oldest);
        }
        self.is_unsaved = true;
    }
}
