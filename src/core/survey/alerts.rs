//! Which alerts were given. Each danger is reported once, and again only after it has been seen to end.
use std::collections::BTreeMap;

/// The dangers that were reported and last, each with the receipt of its report.
#[derive(Debug)]
pub struct Alerts<Danger, Receipt = ()>(BTreeMap<Danger, Receipt>);

impl<Danger, Receipt> Default for Alerts<Danger, Receipt> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<Danger: Ord, Receipt> Alerts<Danger, Receipt> {
    /// Takes the dangers that one check has `found`, and passes the new ones to `report` in their order. One that gets
    /// no receipt is new again at the next check. A danger that is not found has ended, unless it `may_be_hidden`.
    pub fn update<Details>(
        &mut self,
        found: BTreeMap<Danger, Details>,
        may_be_hidden: impl Fn(&Danger) -> bool,
        mut report: impl FnMut(&Danger, Details) -> Option<Receipt>,
    ) {
        self.0
            .retain(|danger, _| found.contains_key(danger) || may_be_hidden(danger));
        for (danger, details) in found {
            if !self.0.contains_key(&danger)
                && let Some(receipt) = report(&danger, details)
            {
                self.0.insert(danger, receipt);
            }
        }
    }

    pub fn active(&self) -> impl Iterator<Item = (&Danger, &Receipt)> {
        self.0.iter()
    }
}

impl<Danger: Ord + Clone> Alerts<Danger> {
    /// [`Self::update`] for a caller that reports the new dangers later.
    pub fn newly_found<Details>(
        &mut self,
        found: BTreeMap<Danger, Details>,
        may_be_hidden: impl Fn(&Danger) -> bool,
    ) -> Vec<(Danger, Details)> {
        let mut new = Vec::new();
        self.update(found, may_be_hidden, |danger, details| {
            new.push((danger.clone(), details));
            Some(())
        });
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_danger_is_reported_again_only_after_it_was_seen_to_end() {
        let mut alerts = Alerts::default();
        let mut is_reported = |is_found: bool, is_hidden: bool| {
            let found = BTreeMap::from_iter(is_found.then_some(("billing", ())));
            !alerts.newly_found(found, |_| is_hidden).is_empty()
        };
        assert!(is_reported(true, false));
        assert!(!is_reported(true, false));
        assert!(!is_reported(false, true));
        assert!(!is_reported(true, false));
        assert!(!is_reported(false, false));
        assert!(is_reported(true, false));
    }
}
