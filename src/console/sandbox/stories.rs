//! What can be done in the sandbox: single actions, and stories made of them.
use SandboxAction::{
    Advance, Declare, Pass, Produce, ProduceDaily, Read, ResetToEarliest, ResetToLatest, Trim,
};

const HOUR_MS: i64 = 3_600_000;
pub(super) const DAY_MS: i64 = 24 * HOUR_MS;

/// Something that is really done to the engine.
#[derive(Debug, Clone, Copy)]
pub enum SandboxAction {
    /// Moves the clock on, ms.
    Advance(i64),
    /// Produces this many records.
    Produce(usize),
    /// Produces `records` and moves the clock on by a day, `days` times.
    ProduceDaily {
        records: usize,
        days: usize,
    },
    /// Fetches up to this many records and commits.
    Read(usize),
    ResetToEarliest,
    ResetToLatest,
    /// Applies the manifest with this line of `config`.
    Declare(&'static str),
    /// Applies the manifest with this line of `config` and this `trim.olderThan`.
    Trim {
        limit: &'static str,
        older_than: &'static str,
    },
    /// Runs a retention pass.
    Pass,
}

/// The buttons by group, each with its label.
pub(crate) const BUTTONS: [(&str, &[(&str, SandboxAction)]); 4] = [
    (
        "Clock",
        &[
            ("+1 h", Advance(HOUR_MS)),
            ("+1 d", Advance(DAY_MS)),
            ("+7 d", Advance(7 * DAY_MS)),
        ],
    ),
    ("Producer", &[("Produce 10", Produce(10))]),
    (
        "Consumer billing",
        &[
            ("Read next", Read(10)),
            ("Reset to earliest", ResetToEarliest),
            ("Reset to latest", ResetToLatest),
        ],
    ),
    ("Retention", &[("Run a pass", Pass)]),
];

/// A script: one click a step.
#[derive(Debug)]
pub struct Story {
    pub title: &'static str,
    /// The limit that the empty topic begins with, as a line of `config`.
    pub limit: &'static str,
    pub steps: &'static [(&'static str, &'static [SandboxAction])],
    /// What to notice at the end.
    pub lesson: &'static str,
}

/// Twenty records fill a segment.
const FIVE_DAYS: SandboxAction = ProduceDaily { records: 20, days: 5 };

/// What the sandbox holds before a story is chosen.
pub(super) const OPENING: [SandboxAction; 3] = [Declare("retention.ms: 7d"), FIVE_DAYS, Read(30)];

pub(crate) const STORIES: [Story; 6] = [
    Story {
        title: "Segments go from the front",
        limit: "retention.ms: 3d",
        steps: &[
            ("Fill a segment a day for five days", &[FIVE_DAYS]),
            ("Run a retention pass", &[Pass]),
            ("Wait a day", &[Advance(DAY_MS)]),
            ("Run another pass", &[Pass]),
        ],
        lesson: "Retention deletes whole segments, oldest first, and only when a pass runs. The log start \
                 jumped from 0 to 40 to 60. The remaining records kept their offsets.",
    },
    Story {
        title: "A quiet topic",
        limit: "retention.ms: 2d",
        steps: &[
            (
                "Produce one record a day for six days",
                &[ProduceDaily { records: 1, days: 6 }],
            ),
            ("Run a retention pass", &[Pass]),
            ("Wait two days", &[Advance(2 * DAY_MS)]),
            ("Run another pass", &[Pass]),
        ],
        lesson: "The first record stayed for eight days although retention.ms is 2d: a segment is as old as \
                 its newest record, and this one never filled up. A lower segment.ms closes it sooner.",
    },
    Story {
        title: "The size rule",
        limit: "retention.bytes: 1Ki",
        steps: &[
            ("Fill three and a half segments", &[Produce(70)]),
            ("Run a retention pass", &[Pass]),
            ("Run another pass", &[Pass]),
        ],
        lesson: "The limit is 2 segments, yet the log went from 3.5 to 2.5 and stays there. A segment is \
                 deleted only if the rest still reaches retention.bytes, so plan for one segment more.",
    },
    Story {
        title: "A slow consumer",
        limit: "retention.ms: 3d",
        steps: &[
            (
                "Produce for five days; billing reads 10 records",
                &[FIVE_DAYS, Read(10)],
            ),
            ("Run a retention pass", &[Pass]),
            ("billing fetches again", &[Read(10)]),
            (
                "billing resets to earliest and reads on",
                &[ResetToEarliest, Read(10)],
            ),
        ],
        lesson: "billing never read offsets 10 to 39. With auto.offset.reset=earliest the client resets by \
                 itself and the application sees no error. The guard checks changes, not ordinary \
                 retention: alert on headroom.",
    },
    Story {
        title: "A blocked change",
        limit: "retention.ms: 30d",
        steps: &[
            (
                "Produce for five days; billing reads 30 records",
                &[FIVE_DAYS, Read(30)],
            ),
            ("Lower retention.ms to 2d", &[Declare("retention.ms: 2d")]),
            ("Run a retention pass", &[Pass]),
            ("billing reads 30 more", &[Read(30)]),
            ("Run another pass", &[Pass]),
        ],
        lesson: "The change stayed pending while billing would have lost offsets 30 to 59. Its commit released \
                 the change without another edit, and no unread record was deleted.",
    },
    Story {
        title: "A weekend outage",
        limit: "retention.ms: 30d",
        steps: &[
            (
                "Monday to Friday: billing reads all that is produced",
                &[FIVE_DAYS, Read(100)],
            ),
            (
                "Add trim with olderThan 1d, and run a pass",
                &[
                    Trim {
                        limit: "retention.ms: 30d",
                        older_than: "1d",
                    },
                    Pass,
                ],
            ),
            (
                "billing is down from Saturday to Monday; run a pass",
                &[ProduceDaily { records: 20, days: 3 }, Pass],
            ),
            ("billing is back and reads on", &[Read(60)]),
            ("Run another pass", &[Pass]),
        ],
        lesson: "The topic held one day of records, grew to three while billing was down, and shrank again. \
                 Under retention.ms: 1d, billing would have lost offsets 100 to 139. Under 30d alone, all eight \
                 days would still be on disk.",
    },
];
