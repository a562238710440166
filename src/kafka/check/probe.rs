//! Fetches from one partition what the [`Prover`] asks for, within a budget.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_kafka_client::{ClusterClient, ClusterError};
use tidemark_protocol::error_code::ErrorCode;

use super::missing_proof::MissingProof;
use super::partition_logs::ObservedLog;
use super::prover::{Evidence, Grounds, Prover, Unproved};
use super::unread::{NextBatch, RemoteLogReader};
use crate::error::PlanError;
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::samples::LogSamples;

/// Bytes that one fetch of a scan asks for.
const SCAN_BYTES: i32 = 1 << 20;
/// What a fetch costs of the budget at least, so that tiny segments do not make for endless requests.
const MIN_FETCH_COST: i64 = 64 << 10;
/// A survey has about so many runs for a whole log.
const RUNS_PER_LOG: i64 = 4_096;

/// One of the two proofs of a [`Prover`].
pub type ProofTarget = fn(&Prover, &Evidence<'_>) -> Result<Grounds, Unproved>;

/// How much may be fetched, bytes.
#[derive(Debug, Clone, Copy)]
pub struct FetchBudget {
    /// In this check.
    pub left: i64,
    /// In later checks, which go on where this one stops.
    pub later: i64,
}

impl FetchBudget {
    /// Whether it is worth to begin a scan of about so many bytes.
    pub fn covers(&self, bytes: i64) -> bool {
        self.left > 0 && bytes <= self.left.saturating_add(self.later)
    }
}

/// A partition with what was fetched of it.
#[derive(Debug)]
pub struct PartitionProbe<'a, C> {
    reader: RemoteLogReader<'a, C>,
    pub log: &'a ObservedLog,
    pub survey: LogSamples,
    next: BTreeMap<i64, NextBatch>,
    /// By position that was fetched, the end of the batches without data that begin there.
    markers: BTreeMap<i64, i64>,
    pub budget: FetchBudget,
    /// Whether the proof is done. What is fetched from then on is for figures, which do not wait for a quota.
    pub is_for_figures: bool,
    /// Whether a next batch was part of a transaction.
    pub is_transactional: bool,
    /// Why this client may not fetch. What needs no record is then all there is.
    pub denied: Option<ClusterError>,
}

impl<'a, C: ClusterClient> PartitionProbe<'a, C> {
    pub fn new(
        reader: RemoteLogReader<'a, C>,
        log: &'a ObservedLog,
        survey: LogSamples,
        budget: FetchBudget,
    ) -> Self {
        Self {
            reader,
            log,
            survey,
            next: BTreeMap::new(),
            markers: BTreeMap::new(),
            budget,
            is_for_figures: false,
            is_transactional: false,
            denied: None,
        }
    }

    /// A probe of the same partition under another safety margin, which gets all that was fetched so far.
    pub(super) fn lend<'b>(&mut self, log: &'b ObservedLog, budget: FetchBudget) -> PartitionProbe<'b, C>
    where
        'a: 'b,
    {
        let mut next = std::mem::take(&mut self.next);
        // A fetch for figures may have given up on a quota, which a proof does not.
        next.retain(|_, batch| *batch != NextBatch::Unknown);
        PartitionProbe {
            next,
            markers: std::mem::take(&mut self.markers),
            denied: self.denied.take(),
            ..PartitionProbe::new(
                RemoteLogReader { ..self.reader },
                log,
                std::mem::take(&mut self.survey),
                budget,
            )
        }
    }

    pub(super) fn take_back(&mut self, lent: PartitionProbe<'_, C>) {
        (self.survey, self.next, self.denied) = (lent.survey, lent.next, lent.denied);
        self.is_transactional |= lent.is_transactional;
        self.markers = lent.markers;
    }

    pub(crate) fn evidence(&self, position: i64) -> Evidence<'_> {
        Evidence {
            log: self.log,
            survey: &self.survey,
            position,
            next: self.next.get(&position).copied(),
        }
    }

    /// Proves `claim` for a reader at `position`, with a fetch only where it takes one.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub async fn prove(
        &mut self,
        prover: &Prover,
        claim: ProofTarget,
        position: i64,
    ) -> Result<Result<Grounds, MissingProof>, PlanError> {
        loop {
            match claim(prover, &self.evidence(position)) {
                Ok(grounds) => return Ok(Ok(grounds)),
                Err(Unproved::Missing(missing)) => return Ok(Err(missing)),
                Err(Unproved::Peek) => _ = self.peek(position).await?,
                Err(Unproved::Scan {
                    offset,
                    bytes,
                    otherwise,
                }) => {
                    if !self.budget.covers(bytes) || !self.scan(offset).await? {
                        return Ok(Err(otherwise));
                    }
                }
            }
        }
    }

    /// The next batch of a reader at `position`.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub async fn peek(&mut self, position: i64) -> Result<NextBatch, PlanError> {
        if let Some(next) = self.next.get(&position) {
            return Ok(*next);
        }
        let mut next = NextBatch::Unknown;
        if self.denied.is_none() {
            let (grain_bytes, survey) = (self.grain_bytes(), &mut self.survey);
            let is_transactional = &mut self.is_transactional;
            let markers_end = self.markers.entry(position).or_insert(position);
            let peeked = self.reader.next_batch(position, |fetched| {
                *is_transactional |= fetched.is_transactional;
                for run in fetched.runs.iter().take_while(|run| !run.has_data()) {
                    if run.offsets.start <= *markers_end {
                        *markers_end = run.offsets.end;
                    }
                }
                if fetched.is_whole {
                    survey.add(fetched.runs, grain_bytes);
                }
            });
            if let Some(peeked) = unless_held_up(self.reader.client, self.is_for_figures, peeked).await {
                next = self.unless_unavailable(peeked)?.unwrap_or(NextBatch::Unknown);
            }
        }
        self.next.insert(position, next);
        Ok(next)
    }

    /// The first offset from `position` on that is not known to be a marker, or aborted like all that follows it.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub(super) async fn end_of_markers(&mut self, position: i64) -> Result<i64, PlanError> {
        Ok(match self.peek(position).await? {
            NextBatch::Nothing => self.log.bounds.high_watermark,
            NextBatch::Data { .. } => self.markers.get(&position).copied().unwrap_or(position),
            NextBatch::Unknown => position,
        })
    }

    /// Fetches `offsets` from their start on, until they are covered, `enough_bytes` of them are, or the budget
    /// is spent.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub async fn cover(&mut self, offsets: Range<i64>, enough_bytes: i64) -> Result<(), PlanError> {
        loop {
            let known = self.survey.stretch(offsets.clone());
            let is_done = known.offsets.end >= offsets.end || known.bytes >= enough_bytes;
            if is_done || self.budget.left <= 0 || !self.scan(known.offsets.end).await? {
                return Ok(());
            }
        }
    }

    /// One fetch from an offset that the survey lacks; whether it has it then.
    async fn scan(&mut self, offset: i64) -> Result<bool, PlanError> {
        if self.denied.is_some() {
            return Ok(false);
        }
        let fetched = self.reader.fetch(offset, SCAN_BYTES);
        let Some(fetched) = unless_held_up(self.reader.client, self.is_for_figures, fetched).await else {
            return Ok(false);
        };
        let runs = self
            .unless_unavailable(fetched)?
            .map(|fetched| fetched.runs)
            .unwrap_or_default();
        self.budget.left -= runs.iter().map(|run| run.bytes).sum::<i64>().max(MIN_FETCH_COST);
        let grain_bytes = self.grain_bytes();
        self.survey.add(runs, grain_bytes);
        Ok(self.survey.stretch(offset..offset + 1).offsets.end > offset)
    }

    fn grain_bytes(&self) -> i64 {
        let bytes = self.log.bounds.largest_replica_bytes;
        bytes.map_or(RUNS_PER_LOG, |bytes| bytes / RUNS_PER_LOG)
    }

    /// `None` where the records may not be read, or were deleted since the poll.
    fn unless_unavailable<T>(&mut self, fetched: Result<T, ClusterError>) -> Result<Option<T>, PlanError> {
        match fetched {
            Ok(fetched) => Ok(Some(fetched)),
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => Ok(None),
            Err(error) if error.is_denied() => {
                self.denied = Some(error);
                Ok(None)
            }
            Err(error) => Err(PlanError::Topic(self.reader.partition.to_string(), error)),
        }
    }
}

async fn unless_held_up<T>(
    client: &impl ClusterClient,
    is_for_figures: bool,
    fetch: impl Future<Output = T>,
) -> Option<T> {
    match is_for_figures {
        true => FetchLimit::patient(client).allow(fetch).await,
        false => Some(fetch.await),
    }
}
