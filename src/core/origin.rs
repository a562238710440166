//! Why a change of settings was requested.

/// The control API and the stored pending changes carry the origin as this prefix of the request id.
const DRIFT_PREFIX: &str = "drift-";

/// Why a change of settings was requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A user has edited the declaration.
    Edit,
    /// Another client has changed the settings, perhaps to rescue a reader. So they are never set back at a loss.
    DriftRepair,
}

impl Origin {
    /// The origin of the request with this id.
    pub fn of_request(id: &str) -> Self {
        match id.starts_with(DRIFT_PREFIX) {
            true => Self::DriftRepair,
            false => Self::Edit,
        }
    }

    /// The id of a request of this origin, which `unique` tells from others.
    pub fn request_id(self, unique: &str) -> String {
        match self {
            Self::Edit => unique.to_owned(),
            Self::DriftRepair => format!("{DRIFT_PREFIX}{unique}"),
        }
    }

    pub fn is_repair(self) -> bool {
        self == Self::DriftRepair
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ids_of_earlier_releases_keep_their_origin() {
        for (origin, id) in [(Origin::Edit, "7"), (Origin::DriftRepair, "drift-7")] {
            assert_eq!(origin.request_id("7"), id);
            assert_eq!(Origin::of_request(id), origin);
        }
    }
}
