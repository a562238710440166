//! Rows for people, aligned as `kubectl` aligns them.
use tidemark_core::text;
use tidemark_core::text::short_names::ShortNames;

use super::width;

/// Columns go before a name is shortened to fewer characters than this.
pub const SHORT_NAME: usize = 22;
/// What is left of a name in the narrowest terminal.
const SHORTEST_NAME: usize = 10;

/// Lays `rows` out under `headers`.
pub fn table<const COLUMNS: usize>(headers: [&str; COLUMNS], rows: &[[String; COLUMNS]]) -> String {
    continued(&[], &[&[headers.map(str::to_owned)], rows].concat())
}

/// The `headers`, and below them the `rows`, as [`fitted`] takes them.
pub(crate) fn headed<const COLUMNS: usize>(
    headers: [&str; COLUMNS],
    rows: impl Iterator<Item = [String; COLUMNS]>,
) -> Vec<Vec<String>> {
    let lines = std::iter::once(headers.map(str::to_owned)).chain(rows);
    lines.map(Vec::from).collect()
}

/// Lays `rows` out in columns that are at least as wide as those of the rows that were `printed` before.
pub(crate) fn continued<R: AsRef<[String]>>(printed: &[R], rows: &[R]) -> String {
    let lines = text::aligned(printed.iter().chain(rows), 3).into_iter();
    lines.skip(printed.len()).map(|line| line + "\n").collect()
}

/// Lays out `rows`, of which the first has the headers, in `columns`. Long cells in the columns of `names` are
/// shortened, and the columns with the `dispensable` headers go, in that order, until it fits.
pub(crate) fn fitted(
    mut rows: Vec<Vec<String>>,
    names: &[&str],
    dispensable: &[&str],
    columns: usize,
) -> String {
    if columns == usize::MAX {
        return continued(&[], &rows);
    }
    let fits = |rows: &[Vec<String>]| continued(&[], rows).lines().all(|line| width(line) <= columns);
    for header in dispensable {
        if fits(&shortened(&rows, names, SHORT_NAME)) {
            break;
        }
        if let Some(place) = rows
            .first()
            .and_then(|row| row.iter().position(|cell| cell == header))
        {
            rows.iter_mut().for_each(|row| _ = row.remove(place));
        }
    }
    let rooms: Vec<usize> = (SHORTEST_NAME..=columns.max(SHORTEST_NAME)).collect();
    let fitting = rooms.partition_point(|room| fits(&shortened(&rows, names, *room)));
    continued(&[], &shortened(&rows, names, rooms[fitting.saturating_sub(1)]))
}

/// The rows with [`ShortNames`] of `room` characters in the columns of `names`.
pub fn shortened(rows: &[Vec<String>], names: &[&str], room: usize) -> Vec<Vec<String>> {
    let mut rows = rows.to_vec();
    let Some((headers, below)) = rows.split_first_mut() else {
        return rows;
    };
    for place in (0..headers.len()).filter(|place| names.contains(&headers[*place].as_str())) {
        let cells = below.iter().filter_map(|row| row.get(place)).map(String::as_str);
        // A cell with colours is no name.
        let short = ShortNames::new(cells.filter(|cell| !cell.contains('\u{1b}')), room);
        for cell in below.iter_mut().filter_map(|row| row.get_mut(place)) {
            *cell = short.shorten(cell);
        }
    }
    rows
}

/// A [`fitted`] table below a heading, moved to the right.
pub(crate) fn indented(
    rows: Vec<Vec<String>>,
    names: &[&str],
    dispensable: &[&str],
    columns: usize,
) -> String {
    let room = match columns {
        usize::MAX => columns,
        _ => columns.saturating_sub(2),
    };
    let table = fitted(rows, names, dispensable, room);
    table.lines().map(|line| format!("  {line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{BAD, painted};

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let rows = [
            ["orders".to_owned(), "12".to_owned()],
            ["a".to_owned(), String::new()],
        ];
        assert_eq!(
            table(["NAME", "PARTITIONS"], &rows),
            "NAME     PARTITIONS\norders   12\na\n"
        );
    }

    #[test]
    fn a_narrow_terminal_shortens_names_and_drops_columns() {
        let name = "payments.eu-central-1.settlement.completed.v2";
        let rows = [["TOPIC", "SIZE", "HEADROOM"], [name, "1.2 GiB", "3d"]];
        let fit = |columns| {
            fitted(
                rows.map(|row| row.map(str::to_owned).to_vec()).to_vec(),
                &["TOPIC"],
                &["SIZE"],
                columns,
            )
        };
        assert!(fit(80).contains(name));
        assert!(
            fit(50).ends_with("payments.eu-ce…t.completed.v2   1.2 GiB   3d\n"),
            "{}",
            fit(50)
        );
        assert!(
            fit(40).ends_with("payments.eu-ce…t.completed.v2   3d\n"),
            "{}",
            fit(40)
        );
    }

    #[test]
    fn colours_take_no_room() {
        let rows = [[painted(BAD, "False"), "SlowReader".to_owned()]];
        let shown = table(["READY", "REASON"], &rows);
        assert_eq!(
            anstream::adapter::strip_str(&shown).to_string(),
            "READY   REASON\nFalse   SlowReader\n"
        );
    }

    #[test]
    fn later_rows_keep_the_columns_and_wide_characters_take_two() {
        let printed = [["READER", "LAG"].map(str::to_owned)];
        assert_eq!(
            continued(&printed, &[["請求", "7"].map(str::to_owned)]),
            "請求     7\n"
        );
    }
}
