//! Access rules: who may do what with a topic, with the groups that read it and with the transactional ids
//! that write it.
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text;
use crate::text::shortened;

/// The most rules of a topic.
pub const MOST_RULES: usize = 128;
/// The most groups of a rule.
pub(crate) const MOST_GROUPS: usize = 32;
/// The most transactional ids of a rule.
pub(crate) const MAX_TRANSACTIONAL_IDS: usize = 32;
/// The longest principal, group or transactional id of a rule, characters.
pub const LONGEST_NAME: usize = 256;
/// The longest [`summary`], characters.
const LONGEST_SUMMARY: usize = 1_000;

/// An operation on a topic, as in Kafka's ACLs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum Operation {
    // The numbers are those of Kafka's `AclOperation`.
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    DescribeConfigs = 10,
    AlterConfigs = 11,
}

impl Operation {
    pub const ALL: [Self; 8] = [
        Self::Read,
        Self::Write,
        Self::Create,
        Self::Delete,
        Self::Alter,
        Self::Describe,
        Self::DescribeConfigs,
        Self::AlterConfigs,
    ];
    /// The operations that a rule can allow on its groups.
    pub const OF_GROUPS: [Self; 3] = [Self::Read, Self::Delete, Self::Describe];
    /// The operations that a rule can allow on its transactional ids.
    pub const OF_TRANSACTIONAL_IDS: [Self; 2] = [Self::Write, Self::Describe];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Read => "Read",
            Self::Write => "Write",
            Self::Create => "Create",
            Self::Delete => "Delete",
            Self::Alter => "Alter",
            Self::Describe => "Describe",
            Self::DescribeConfigs => "DescribeConfigs",
            Self::AlterConfigs => "AlterConfigs",
        }
    }

    /// Whether allowing this also allows `other` (`StandardAuthorizerData.findResult`).
    fn implies(self, other: Self) -> bool {
        match (self, other) {
            (Self::Read | Self::Write | Self::Delete | Self::Alter, Self::Describe)
            | (Self::AlterConfigs, Self::DescribeConfigs) => true,
            _ => self == other,
        }
    }
}

/// What a principal may do with the topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AccessRule {
    /// User:NAME, or the beginning of one followed by *. A service account is
    /// User:system:serviceaccount:NAMESPACE:NAME.
    #[schemars(length(min = 1, max = LONGEST_NAME), regex(pattern = r"^User:([^*]+\*?|\*)$"))]
    pub principal: String,
    /// Kafka's operations. Read, Write, Delete and Alter include Describe; AlterConfigs includes
    /// DescribeConfigs.
    #[schemars(length(min = 1, max = 8))]
    pub allow: Vec<Operation>,
    /// Consumer groups that the principal may use on this topic: names, or beginnings followed by *. It may
    /// describe them; with Read also join, commit and reset; with Delete also delete them and their offsets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MOST_GROUPS), inner(length(min = 1, max = LONGEST_NAME)))]
    pub groups: Vec<String>,
    /// Transactional ids that the principal may use on this topic: names, or beginnings followed by *. It may
    /// describe them; with Write also run transactions under them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_TRANSACTIONAL_IDS), inner(length(min = 1, max = LONGEST_NAME)))]
    pub transactional_ids: Vec<String>,
}

/// A field of an [`AccessRule`] that is invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidRule {
    pub field: &'static str,
    /// The value and the bound that it breaks.
    pub message: String,
}

impl AccessRule {
    pub fn is_for(&self, principal: &str) -> bool {
        matches(&self.principal, principal)
    }

    /// Whether it allows the operation on its topic.
    pub fn allows(&self, operation: Operation) -> bool {
        self.allow.iter().any(|allowed| allowed.implies(operation))
    }

    pub fn names_group(&self, group: &str) -> bool {
        self.groups.iter().any(|pattern| matches(pattern, group))
    }

    /// Whether it allows the operation on the groups that it names.
    pub fn allows_on_groups(&self, operation: Operation) -> bool {
        operation == Operation::Describe
            || (Operation::OF_GROUPS.contains(&operation) && self.allows(operation))
    }

    pub fn names_transactional_id(&self, id: &str) -> bool {
        self.transactional_ids.iter().any(|pattern| matches(pattern, id))
    }

    /// Whether it allows the operation on the transactional ids that it names.
    pub fn allows_on_transactional_ids(&self, operation: Operation) -> bool {
        operation == Operation::Describe || (operation == Operation::Write && self.allows(operation))
    }

    /// # Errors
    /// The first field that is invalid.
    pub fn check(&self) -> Result<(), InvalidRule> {
        let invalid = |field, message| Err(InvalidRule { field, message });
        if self.principal.strip_prefix("User:").is_none_or(str::is_empty) {
            let value = shortened(&self.principal);
            return invalid(
                "principal",
                format!("{value}: must be User:NAME, such as User:checkout"),
            );
        }
        if !(1..=Operation::ALL.len()).contains(&self.allow.len()) {
            let all = Operation::ALL.map(Operation::as_str).join(", ");
            return invalid("allow", format!("must list 1 to 8 of {all}"));
        }
        let lists = [
            ("groups", &self.groups, MOST_GROUPS),
            ("transactionalIds", &self.transactional_ids, MAX_TRANSACTIONAL_IDS),
        ];
        for (field, list, max) in lists {
            if list.len() > max {
                let count = list.len();
                return invalid(field, format!("has {count} entries; at most {max} are allowed"));
            }
        }
        let listed = lists
            .into_iter()
            .flat_map(|(field, list, _)| list.iter().map(move |pattern| (field, pattern)));
        for (field, pattern) in listed.chain([("principal", &self.principal)]) {
            let value = shortened(pattern);
            if !(1..=LONGEST_NAME).contains(&pattern.chars().count()) {
                return invalid(
                    field,
                    format!("{value}: must have 1 to {LONGEST_NAME} characters"),
                );
            }
            if prefix(pattern).unwrap_or(pattern).contains('*') {
                return invalid(field, format!("{value}: * is allowed at the end only"));
            }
        }
        Ok(())
    }
}

/// `User:ledger may Read (groups billing, replay-*)`, with names escaped.
impl fmt::Display for AccessRule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let allow: Vec<_> = self.allow.iter().map(|operation| operation.as_str()).collect();
        write!(
            formatter,
            "{} may {}",
            text::escaped(&self.principal),
            allow.join(", ")
        )?;
        for (name, list) in [
            ("groups", &self.groups),
            ("transactional ids", &self.transactional_ids),
        ] {
            if !list.is_empty() {
                write!(formatter, " ({name} {})", text::escaped(&list.join(", ")))?;
            }
        }
        Ok(())
    }
}

/// The rules of a topic in one line of bounded length.
pub fn summary(rules: &[AccessRule]) -> String {
    if rules.is_empty() {
        return "super users only".to_owned();
    }
    let rules: Vec<_> = rules.iter().map(ToString::to_string).collect();
    text::truncated(&rules.join("; "), LONGEST_SUMMARY)
}

/// The prefix before the `*` of a pattern that ends in one.
pub fn prefix(pattern: &str) -> Option<&str> {
    pattern.strip_suffix('*')
}

fn matches(pattern: &str, name: &str) -> bool {
    prefix(pattern).map_or(pattern == name, |prefix| name.starts_with(prefix))
}

/// The annotation by which a Topic has `spec.access` on purpose before the engine enforces it.
pub const UNENFORCED_ACCESS_ANNOTATION: &str = "tidemark.dev/accept-unenforced-access";
