//! Handles expired timers.

use crate::{
    Replica,
    consensus::ConsensusError,
    io::{Effect, StepContext, Timer},
    startup,
    waiting::HeightPhase,
};
use std::time::Duration;

const ASK_SIGNER_EVERY: Duration = Duration::from_millis(200);

impl Replica {
    pub(crate) fn handle_timer(
        &mut self,
        timer: Timer,
        step: &mut StepContext<'_>,
    ) -> Result<(), ConsensusError> {
        match timer {
            // Timers of an earlier height are unknown to consensus, and are ignored.
            Timer::Consensus(id) if self.phase != HeightPhase::Pausing => {
                let round = self.consensus.round();
                let awaited = self.consensus.awaits_proposal(round);
                self.consensus.timer_expired(id, step.journal)?;
                if awaited && !self.consensus.awaits_proposal(round) {
                    self.latency.record_timeout(self.next_height(), round);
                }
            }
            Timer::Idle(height)
                if self.phase == HeightPhase::Pausing && height == self.next_height() =>
            {
                let keeps_waiting = self.wait_for_genesis(step.now);
                if !keeps_waiting {
                    self.begin_height(step)?;
                }
            }
            Timer::BlockSync(height) if height == self.next_height() => self.request_blocks(true),
            Timer::AfterSlowCommit => self.collects_transactions = false,
            Timer::Startup => {
                if let Some(waiting) = &mut self.startup {
                    waiting.tick();
                    self.emit(Effect::SetTimer(Timer::Startup, startup::TICK));
                    if self.phase == HeightPhase::Pausing && self.decided >= self.next_height() {
                        self.request_blocks(false);
                    }
                }
            }
            Timer::Signer => {
                if self.phase == HeightPhase::UnderWay {
                    self.consensus.ask_signer_again(step.journal)?;
                }
                self.publish_late_report();
                self.set_signer_timer();
            }
            Timer::DelayedReport(height) => self.awaits_report &= height != self.next_height(),
            Timer::Fuel => self.has_fuel_timer = false,
            Timer::Announce => self.announce(),
            Timer::BlockTimeReached(block) => self.candidates.stop_withholding(&block),
            Timer::Consensus(_) | Timer::Idle(_) | Timer::BlockSync(_) => {}
        }
        Ok(())
    }

    pub(crate) fn set_signer_timer(&mut self) {
        if self.config.signer.is_some() {
            self.emit(Effect::SetTimer(Timer::Signer, ASK_SIGNER_EVERY));
        }
    }
}
