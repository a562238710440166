//! The tables of the store. Keys and values are bytes; each owner encodes its own.
use redb::TableDefinition;

/// The tables with their names in the file; changing a name loses what is stored under it.
macro_rules! tables {
    ($($(#[$doc:meta])+ $table:ident = $name:literal,)+) => {
        /// A table of the store.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Table {
            $($(#[$doc])+ $table,)+
        }

        impl Table {
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$table),+];

            /// Its name in the file.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$table => $name,)+
                }
            }
        }
    };
}

tables! {
    /// Topic name -> id, partitions, owner, settings (JSON).
    Topics = "topics",
    /// Topic id -> name and partitions of a topic whose deletion has begun (JSON).
    Deletions = "deletions",
    /// Topic name -> pending change (JSON).
    PendingChanges = "pending-changes",
    /// Single values of the engine: next producer-id block, last trusted wall time.
    Engine = "engine",
    /// Topic and partition -> log start offset that no file name implies (decimal).
    LogStarts = "log-starts",
    /// Topic and reader -> how many unread records `onLoss: Allow` has deleted (decimal).
    AcceptedLosses = "accepted-losses",
    /// Group id -> metadata of the group.
    Groups = "groups",
    /// Group, topic and partition -> committed offset.
    CommittedOffsets = "committed-offsets",
    /// Group, topic and partition -> last position of a reader whose commit expired or whose topic was
    /// deleted.
    FormerPositions = "former-positions",
    /// Group and topic -> the group's relation to the topic besides its commits (JSON).
    Interests = "interests",
    /// Topic id, client id and address -> last position of a consumer without a group (JSON).
    Fetchers = "fetchers",
    /// Transactional id -> its producer and the state of its transaction (JSON).
    Transactions = "transactions",
    /// Producer id, group, topic and partition -> offset that is committed if the producer's transaction is.
    PendingOffsets = "pending-offsets",
}

impl Table {
    pub(super) fn definition(self) -> TableDefinition<'static, &'static [u8], &'static [u8]> {
        TableDefinition::new(self.name())
    }
}
