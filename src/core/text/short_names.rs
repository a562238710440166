//! Long names where there is little space, shortened so that different ones still differ.
use std::collections::{BTreeMap, BTreeSet};

/// The short forms of the names that are shown together.
#[derive(Debug)]
pub struct ShortNames(BTreeMap<String, String>);

impl ShortNames {
    /// Each in at most `room` characters, or in a few more where two would then read the same. A name keeps the words
    /// in which it parts from the others, and then its ends.
    pub fn new<'a>(names: impl IntoIterator<Item = &'a str>, room: usize) -> Self {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let spelled: Vec<Vec<char>> = names.iter().map(|name| name.chars().collect()).collect();
        let forks = forks(&spelled);
        let mut room = room;
        loop {
            let short = spelled.iter().zip(&forks);
            let short: Vec<String> = short.map(|(name, forks)| shortened(name, forks, room)).collect();
            if short.iter().collect::<BTreeSet<_>>().len() == names.len() {
                return Self(names.into_iter().map(str::to_owned).zip(short).collect());
            }
            room += 1 + room / 8;
        }
    }

    /// The short form of one of them; any other name stays whole.
    pub fn shorten(&self, name: &str) -> String {
        self.0.get(name).map_or(name, String::as_str).to_owned()
    }
}

/// For each of the sorted, different names, the places at which it parts from those that begin like it.
fn forks(names: &[Vec<char>]) -> Vec<Vec<usize>> {
    let [first, .., last] = names else {
        return vec![Vec::new(); names.len()];
    };
    let fork = first
        .iter()
        .zip(last)
        .take_while(|(one, other)| one == other)
        .count();
    let branches = names.chunk_by(|one, other| one.get(fork) == other.get(fork));
    let mut all: Vec<Vec<usize>> = branches.flat_map(forks).collect();
    all.iter_mut().for_each(|places| places.push(fork));
    all
}

fn shortened(name: &[char], forks: &[usize], room: usize) -> String {
    if name.len() <= room {
        return name.iter().collect();
    }
    let last = name.len() - 1;
    let mut places: Vec<usize> = (0..=last).collect();
    places.sort_by_cached_key(|&place| {
        let in_word = forks.iter().map(|fork| last.min(*fork)).filter(|&fork| {
            let mut between = name[place.min(fork)..=place.max(fork)].iter();
            fork == place
                || (fork.abs_diff(place) < room && between.all(|character| character.is_alphanumeric()))
        });
        match in_word.map(|fork| fork.abs_diff(place)).min() {
            Some(distance) => (0, distance),
            None => (1, place.min(last - place)),
        }
    });
    // It begins as one ellipsis. A character takes the place of one, stands beside one, or parts one in two.
    let (mut is_kept, mut length) = (vec![false; name.len()], 1);
    for place in places {
        let beside = [place.checked_sub(1), Some(place + 1)].into_iter().flatten();
        let added = beside.filter(|&other| is_kept.get(other) == Some(&false)).count();
        if length + added <= room {
            is_kept[place] = true;
            length += added;
        }
    }
    let shown = (0..=last).filter(|&place| is_kept[place] || place == 0 || is_kept[place - 1]);
    shown
        .map(|place| if is_kept[place] { name[place] } else { '…' })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn short<const COUNT: usize>(names: [&str; COUNT], room: usize) -> [String; COUNT] {
        let short = ShortNames::new(names, room);
        names.map(|name| short.shorten(name))
    }

    #[test]
    fn a_name_keeps_what_tells_it_from_the_others() {
        let names = [
            "com.acme.platform.orders.created.avro.v12",
            "com.acme.platform.payments.created.avro.v12",
            "com.acme.platform.payments.refunded.avro.v12",
            "clicks",
        ];
        assert_eq!(
            short(names, 24),
            [
                "com.acme…orders…avro.v12",
                "com…payments.created…v12",
                "com…payments.refunded…12",
                "clicks"
            ]
        );
        assert_eq!(short([names[0], names[0]], 12), ["com.ac…o.v12"; 2]);
    }

    #[test]
    fn different_names_differ_in_any_room() {
        let long = "a".repeat(40);
        let names = [
            &long,
            &format!("{long}a"),
            &format!("{long}.{long}"),
            &format!("{long}b{long}"),
            &format!("{long}ä{long}"),
            "a…a",
            "",
        ];
        for room in 0..90 {
            let short = short(names, room);
            assert_eq!(
                short.iter().collect::<BTreeSet<_>>().len(),
                names.len(),
                "{short:?}"
            );
        }
    }

    #[test]
    fn many_names_of_one_pattern_fit_their_room() {
        let name = |number: usize| {
            let team = ["orders", "offers", "payments"][number % 3];
            format!("com.acme.platform.{team}.region-{}.changed.avro.v12", number / 3)
        };
        let names: Vec<String> = (0..900).map(name).collect();
        let short = ShortNames::new(names.iter().map(String::as_str), 16);
        assert!(
            short.0.values().all(|name| name.chars().count() <= 16),
            "{short:?}"
        );
    }
}
