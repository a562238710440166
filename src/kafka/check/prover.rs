//! Whether a change leaves a reader what it has not read, from what is known so far: a pure function that
//! names the next fetch where it needs one.
//!
//! Each rule that the change tightens needs a proof, and a rule that it leaves alone needs one only where the
//! two interact. The time rule and the cleaner both stop at the first young segment. So a young next batch
//! protects all unread records as long as it stays; where the size rule or the cleaner can take it, every unread
//! record must be young itself.
use tidemark_core::keys::{DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS, RETENTION_MS};

use super::bounds::{Proof, ReaderCheck, SizeProof, TimeProof, Unread};
use super::missing_proof::MissingProof;
use super::partition_logs::ObservedLog;
use super::tightening::Tightening;
use super::unread::NextBatch;
use crate::observe::growth::CLOCK_AHEAD_MS;
use crate::observe::samples::LogSamples;

/// At least so many young unread bytes stand for all, where the change can cost the reader a record only after
/// an earlier cleaning has passed every one of them, or brokers no longer stamp in order.
pub(crate) const YOUNG_BYTES: i64 = 16 << 20;
/// Counting so few bytes is cheaper than to trust an estimate.
const FEW_BYTES: i64 = 8 << 20;

/// Why a change leaves a reader what it has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Grounds {
    /// Neither the size rule nor the time rule takes its next record.
    Both(Proof),
    /// Z1 beside an unchanged time rule: the change takes nothing.
    LogFits,
    /// T4: every unread record is young.
    AllYoung,
    /// T5: the first [`YOUNG_BYTES`] are, and all up to a batch that the size rule leaves.
    ManyYoung,
    /// C1: its next batch is younger than the limits of the cleaner.
    NotCleaned,
}

impl Grounds {
    /// The proof as a metric label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Both(proof) => proof.as_str(),
            Self::LogFits => "Z1",
            Self::AllYoung => "T4",
            Self::ManyYoung => "T5",
            Self::NotCleaned => "C1",
        }
    }
}

/// Why there is no proof yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unproved {
    /// The proof takes the next batch at the position.
    Peek,
    /// The proof takes the batches from `offset` on, about `bytes` of them; `otherwise` is missing without them.
    Scan {
        offset: i64,
        bytes: i64,
        otherwise: MissingProof,
    },
    Missing(MissingProof),
}

impl From<MissingProof> for Unproved {
    fn from(missing: MissingProof) -> Self {
        Self::Missing(missing)
    }
}

/// A change at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Prover {
    pub change: Tightening,
    pub now_ms: i64,
    /// How long no unread record may be deleted, ms.
    pub headroom_ms: i64,
}

/// What is known of a reader's position.
#[derive(Debug, Clone, Copy)]
pub struct Evidence<'a> {
    pub log: &'a ObservedLog,
    pub survey: &'a LogSamples,
    /// Not below the log start.
    pub position: i64,
    /// `None` before it is fetched.
    pub next: Option<NextBatch>,
}

impl Evidence<'_> {
    /// Largest timestamp and size of the next batch.
    fn next(&self) -> Result<(i64, i64), Unproved> {
        match self.next {
            None => Err(Unproved::Peek),
            Some(NextBatch::Data { max_timestamp, bytes }) => Ok((max_timestamp, bytes)),
            Some(NextBatch::Nothing | NextBatch::Unknown) => Err(MissingProof::NotFetched.into()),
        }
    }

    /// Bytes that are known to lie before the position on every replica.
    fn read_bytes(&self) -> i64 {
        if self.log.replicas_may_differ {
            return 0;
        }
        self.survey.bytes_within(self.log.bounds.log_start..self.position)
    }

    /// The most bytes that a replica holds from the position on: what was counted there, or the size of the log
    /// less what was counted before it.
    pub(crate) fn unread_bytes_at_most(&self) -> Option<i64> {
        let high_watermark = self.log.bounds.high_watermark;
        let unread = self.survey.stretch(self.position..high_watermark);
        let rest = self
            .log
            .bounds
            .largest_replica_bytes?
            .saturating_sub(self.read_bytes());
        let is_counted = unread.offsets.end >= high_watermark && !self.log.hides_bytes(unread.gaps);
        Some(if is_counted { rest.min(unread.bytes) } else { rest })
    }
}

impl Prover {
    /// The proofs for both limits of a log that is not compacted.
    pub(crate) fn reader_check(&self) -> ReaderCheck {
        ReaderCheck {
            lowering: self.change.limits,
            now_ms: self.now_ms,
            headroom_ms: self.headroom_ms,
        }
    }

    /// The oldest timestamp that a limit of `limit_ms` keeps until the headroom has passed.
    pub(crate) fn cutoff_ms(&self, limit_ms: i64) -> i64 {
        self.now_ms
            .saturating_add(self.headroom_ms.max(0))
            .saturating_sub(limit_ms)
    }

    /// The oldest timestamp that the tightened limits of the cleaner keep.
    pub(crate) fn cleaner_cutoff_ms(&self) -> Option<i64> {
        let limits = [self.change.compaction_lag_ms, self.change.tombstones_ms];
        Some(self.cutoff_ms(limits.into_iter().flatten().min()?))
    }

    /// Whether the size rule takes nothing of this log within the headroom.
    pub fn fits(&self, log: &ObservedLog) -> bool {
        self.change.limits.size_limit_bytes.is_none()
            || (self.change.opaque_size.is_none()
                && self.reader_check().size_proof(&log.bounds, None).is_some())
    }

    /// Proves that no segment with an unread record is deleted sooner.
    pub(crate) fn segments_stay(&self, evidence: &Evidence<'_>) -> Result<Grounds, Unproved> {
        self.unless_all_is_read(evidence, || {
            let change = self.change.on(evidence.log);
            if change.deletion {
                return Err(MissingProof::Unread.into());
            }
            if let Some(key) = change.unreported {
                return Err(MissingProof::Unreported(key).into());
            }
            if change.limits.drops_remote && evidence.position < evidence.log.bounds.local_start {
                return Err(MissingProof::RemoteOnly.into());
            }
            let size = self.size(evidence);
            // What the size rule takes may be the young segment at which the time rule had stopped.
            let is_timeless = change.limits.age_limit_ms.is_none();
            if change.age || (change.size && (is_timeless || size != Ok(SizeProof::LogFits))) {
                // The cheaper reason first: an old record needs no count.
                let time = self.time(evidence, size);
                if change.size && !matches!(time, Err(Unproved::Missing(_))) {
                    size?;
                }
                return time;
            }
            Ok(Grounds::LogFits)
        })
    }

    /// Proves that the cleaner removes no unread record sooner.
    pub(crate) fn records_stay(&self, evidence: &Evidence<'_>) -> Result<Grounds, Unproved> {
        self.unless_all_is_read(evidence, || {
            // Without a lag the cleaner does not look at timestamps. A tombstone's time counts from its first
            // cleaning, whatever it is stamped.
            let limits = [
                (MIN_COMPACTION_LAG_MS, self.change.compaction_lag_ms, 1),
                (DELETE_RETENTION_MS, self.change.tombstones_ms, self.headroom_ms),
            ];
            for (key, limit_ms, least_ms) in limits {
                let Some(limit_ms) = limit_ms else { continue };
                if limit_ms < least_ms {
                    return Err(MissingProof::BelowHeadroom(key).into());
                }
                let cutoff_ms = self.cutoff_ms(limit_ms);
                self.next_is_young(evidence, key, cutoff_ms)?;
                // The cleaner passes a young segment that it has cleaned before, and the size rule may take it.
                if key == MIN_COMPACTION_LAG_MS {
                    all_are_young(evidence, key, cutoff_ms, self.young_bytes(evidence))?;
                }
            }
            Ok(Grounds::NotCleaned)
        })
    }

    fn unless_all_is_read(
        &self,
        evidence: &Evidence<'_>,
        prove: impl FnOnce() -> Result<Grounds, Unproved>,
    ) -> Result<Grounds, Unproved> {
        if evidence.position >= evidence.log.bounds.high_watermark
            || evidence.next == Some(NextBatch::Nothing)
        {
            return Ok(Grounds::Both(Proof::NothingUnread));
        }
        // What is unread may be markers only.
        prove().map_err(|unproved| {
            if evidence.next.is_none() {
                Unproved::Peek
            } else {
                unproved
            }
        })
    }

    /// Proves that the size rule leaves the next record.
    pub fn size(&self, evidence: &Evidence<'_>) -> Result<SizeProof, Unproved> {
        let log = evidence.log;
        let Some(limit) = self.change.limits.size_limit_bytes.filter(|_| !self.fits(log)) else {
            return Ok(SizeProof::LogFits);
        };
        if let Some(why) = self.change.opaque_size {
            return Err(MissingProof::SizeOpaque(why).into());
        }
        let at_most = evidence.unread_bytes_at_most().ok_or(MissingProof::SizeUnknown)?;
        let room = limit.saturating_sub(log.bounds.arrivals_bytes);
        if room <= 0 {
            return Err(if limit > 0 {
                MissingProof::Arrivals
            } else {
                MissingProof::TooManyBytes
            }
            .into());
        }
        // A segment goes only if the bytes after it reach the limit, and it holds the whole next batch. But it may
        // close now, and one more such batch may come.
        evidence.next()?;
        if at_most <= room {
            return Ok(SizeProof::UnreadFits);
        }
        Err(next_count(evidence, room, at_most))
    }

    /// Proves that the time rule takes no unread record, given what is proved of the size rule.
    fn time(&self, evidence: &Evidence<'_>, size: Result<SizeProof, Unproved>) -> Result<Grounds, Unproved> {
        let (check, change) = (self.reader_check(), self.change.on(evidence.log));
        let both = |time| Ok(Grounds::Both(Proof::Kept(size?, time)));
        let Some(cutoff_ms) = check.oldest_kept_ms() else {
            return if change.size {
                both(TimeProof::NoLimit)
            } else {
                Ok(Grounds::AllYoung)
            };
        };
        let proof = |unread, size| check.time_proof(&evidence.log.bounds, evidence.position, unread, size);
        if !change.foreign
            && let Some(time) = size.ok().and_then(|size| proof(None, size))
        {
            return both(time);
        }
        let max_timestamp = self.next_is_young(evidence, RETENTION_MS, cutoff_ms)?;
        if !change.limits.compact {
            if size.is_ok() || change.size {
                return both(TimeProof::NextIsKept);
            }
            // Where an older record follows, it is still enough that the size rule leaves the next one.
            return all_are_young(evidence, RETENTION_MS, cutoff_ms, self.young_bytes(evidence)).map_err(
                |unproved| match (unproved, size) {
                    (Unproved::Missing(_), Err(scan @ Unproved::Scan { .. })) => scan,
                    _ => unproved,
                },
            );
        }
        // Where brokers stamp, and have stamped these records, the later ones are no older.
        let next = Unread::Data {
            max_timestamp,
            bytes: None,
            segment_end: None,
        };
        let unread = evidence
            .survey
            .stretch(evidence.position..evidence.log.bounds.high_watermark);
        let is_ordered = unread.append_time && proof(Some(next), SizeProof::UnreadFits).is_some();
        all_are_young(
            evidence,
            RETENTION_MS,
            cutoff_ms,
            is_ordered.then_some(YOUNG_BYTES),
        )
    }

    /// How many young unread bytes stand for all; `None` where all must be young.
    ///
    /// They must reach a batch that the size rule leaves. It takes those before it, also after the reader has read
    /// them, and then nothing would stop the time rule or the cleaner ahead of older records.
    fn young_bytes(&self, evidence: &Evidence<'_>) -> Option<i64> {
        let log = evidence.log;
        let Some(limit) = self.change.limits.size_limit_bytes.filter(|_| !self.fits(log)) else {
            return Some(YOUNG_BYTES);
        };
        if self.change.opaque_size.is_some() {
            return None;
        }
        let at_most = evidence.unread_bytes_at_most()?;
        let beyond_limit = at_most
            .saturating_add(log.bounds.arrivals_bytes)
            .saturating_sub(limit);
        Some(beyond_limit.saturating_add(1).max(YOUNG_BYTES))
    }

    /// The largest timestamp of the next batch, if it is not below `cutoff_ms`.
    fn next_is_young(
        &self,
        evidence: &Evidence<'_>,
        key: &'static str,
        cutoff_ms: i64,
    ) -> Result<i64, Unproved> {
        let (max_timestamp, _) = evidence.next()?;
        if self.change.foreign && max_timestamp > self.now_ms.saturating_add(CLOCK_AHEAD_MS) {
            return Err(MissingProof::FutureTimestamp.into());
        }
        if max_timestamp >= cutoff_ms {
            Ok(max_timestamp)
        } else if cutoff_ms > self.now_ms {
            Err(MissingProof::BelowHeadroom(key).into())
        } else {
            Err(MissingProof::NextIsOld(key).into())
        }
    }
}

/// What to fetch to show that no more than `allowed` bytes are unread, of which `at_most` are known to be: the
/// side of the position that has less to count, and nothing where that would be long and in vain.
fn next_count(evidence: &Evidence<'_>, allowed: i64, at_most: i64) -> Unproved {
    let (log, position, end) = (
        evidence.log,
        evidence.position,
        evidence.log.bounds.high_watermark,
    );
    let scan = |(bytes, offset)| Unproved::Scan {
        offset,
        bytes,
        otherwise: MissingProof::NotCounted,
    };
    let unread = evidence.survey.stretch(position..end);
    if unread.bytes > allowed {
        return MissingProof::TooManyBytes.into();
    }
    if unread.offsets.is_empty() {
        // New records may be much smaller than the average one.
        return scan((0, position));
    }
    let sampled = (unread.offsets.end - position) as f64;
    let estimate = (unread.bytes as f64 * (end - position) as f64 / sampled) as i64;
    let estimate = estimate.min(log.estimated_bytes(position..end));
    let read_to = evidence
        .survey
        .stretch(log.bounds.log_start..position)
        .offsets
        .end;
    let behind = (read_to < position && !log.replicas_may_differ).then_some((at_most - allowed, read_to));
    let margin = if read_to < position { allowed / 4 } else { 0 };
    if allowed > FEW_BYTES && estimate > allowed.saturating_add(margin) {
        return MissingProof::TooManyBytes.into();
    }
    let ahead = (unread.offsets.end < end && !log.hides_bytes(unread.gaps)).then(|| {
        (
            estimate.min(allowed).saturating_sub(unread.bytes),
            unread.offsets.end,
        )
    });
    let cheaper = ahead.into_iter().chain(behind).min();
    cheaper.map_or(MissingProof::HiddenBytes.into(), scan)
}

/// Proves that no unread record is older than `cutoff_ms`; with `enough_bytes`, that so many are not.
fn all_are_young(
    evidence: &Evidence<'_>,
    key: &'static str,
    cutoff_ms: i64,
    enough_bytes: Option<i64>,
) -> Result<Grounds, Unproved> {
    let high_watermark = evidence.log.bounds.high_watermark;
    let unread = evidence.survey.stretch(evidence.position..high_watermark);
    if unread.oldest_ms < cutoff_ms {
        return Err(MissingProof::LaterIsOld(key).into());
    }
    if unread.offsets.end >= high_watermark {
        return Ok(Grounds::AllYoung);
    }
    let wanted = enough_bytes.map_or(i64::MAX, |enough| enough - unread.bytes);
    if wanted <= 0 {
        return Ok(Grounds::ManyYoung);
    }
    Err(Unproved::Scan {
        offset: unread.offsets.end,
        bytes: evidence
            .log
            .estimated_bytes(unread.offsets.end..high_watermark)
            .min(wanted),
        otherwise: MissingProof::LaterNotRead(key),
    })
}

#[cfg(test)]
mod tests;
