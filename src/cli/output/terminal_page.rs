//! A page of Markdown as text for a terminal.
use anstyle::{AnsiColor, Style};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::{painted, wrapped};

const HEADING: Style = Style::new().bold();
const CODE: Style = AnsiColor::Cyan.on_default();

/// Breaks paragraphs between words to fit `columns`. Lines of code stay whole, so that they can be pasted.
/// A row of a table becomes its first cell, with the others below it under the names of their columns.
pub fn render(markdown: &str, columns: usize) -> String {
    let mut page = TerminalPage {
        columns,
        ..TerminalPage::default()
    };
    Parser::new_ext(markdown, Options::ENABLE_TABLES).for_each(|event| page.add(event));
    format!("{}\n", page.text.trim_end())
}

/// The path in the source tree that a link from a folder of `docs` leads to. A link within that folder has none, and
/// neither has a reason, because `tidemark explain` prints it.
fn manual_page(link: &str) -> Option<String> {
    let path = link.split('#').next()?.strip_prefix("../")?;
    match path.strip_prefix("../") {
        Some(outside_docs) => Some(outside_docs.to_owned()),
        None => (!path.starts_with("reasons/")).then(|| format!("docs/{path}")),
    }
}

#[derive(Debug, Default)]
struct TerminalPage {
    columns: usize,
    text: String,
    /// The text of the open block.
    block: String,
    /// The next number of each open list; `None` for bullets.
    lists: Vec<Option<u64>>,
    /// The bullet or number of an item whose first line is not written yet.
    marker: String,
    /// The head of the open table.
    column_names: Vec<String>,
    /// The cells of the open row.
    cells: Vec<String>,
    /// The page of the manual that the open link leads to.
    linked_page: Option<String>,
}

impl TerminalPage {
    fn add(&mut self, event: Event<'_>) {
        match event {
            Event::Text(text) | Event::InlineHtml(text) => self.block.push_str(&text),
            Event::Code(code) => self.block.push_str(&painted(CODE, &code)),
            Event::SoftBreak | Event::HardBreak => self.block.push(' '),
            Event::Start(Tag::List(first)) => {
                self.end_block();
                self.lists.push(first);
            }
            Event::Start(Tag::Item) => self.begin_item(),
            Event::End(TagEnd::Item) => self.end_block(),
            Event::End(TagEnd::List(_)) => {
                self.lists.pop();
                self.end_paragraph();
            }
            Event::End(TagEnd::Heading(_)) => {
                self.block = painted(HEADING, &self.block);
                self.end_paragraph();
            }
            Event::Start(Tag::CodeBlock(_)) | Event::End(TagEnd::Paragraph) => self.end_paragraph(),
            Event::End(TagEnd::CodeBlock) => {
                for line in std::mem::take(&mut self.block).lines() {
                    self.text.extend(["    ", &painted(CODE, line), "\n"]);
                }
                self.end_paragraph();
            }
            Event::Start(Tag::Link { dest_url, .. }) => self.linked_page = manual_page(&dest_url),
            Event::End(TagEnd::Link) => self
                .block
                .extend(self.linked_page.take().map(|page| format!(" ({page})"))),
            Event::End(TagEnd::TableCell) => self.cells.push(std::mem::take(&mut self.block)),
            Event::End(TagEnd::TableHead) => self.column_names = std::mem::take(&mut self.cells),
            Event::End(TagEnd::TableRow) => self.end_row(),
            _ => {}
        }
    }

    fn end_row(&mut self) {
        let cells = self.column_names.iter().zip(self.cells.drain(..));
        for (index, (name, cell)) in cells.enumerate().filter(|(_, (_, cell))| !cell.is_empty()) {
            let lines = match index {
                0 => wrapped(" • ", &cell, self.columns),
                _ => wrapped("   ", &format!("{name}: {cell}"), self.columns),
            };
            self.text.extend([&lines, "\n"]);
        }
        self.end_paragraph();
    }

    fn begin_item(&mut self) {
        self.marker = "• ".to_owned();
        if let Some(Some(number)) = self.lists.last_mut() {
            self.marker = format!("{number}. ");
            *number += 1;
        }
    }

    fn end_block(&mut self) {
        if self.block.is_empty() {
            return;
        }
        let lead = format!("{:>1$}", std::mem::take(&mut self.marker), 3 * self.lists.len());
        self.text
            .extend([&wrapped(&lead, &self.block, self.columns), "\n"]);
        self.block.clear();
    }

    fn end_paragraph(&mut self) {
        self.end_block();
        if !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::render;

    #[test]
    fn a_table_becomes_a_list() {
        let table = "| case | remedy | report |\n|---|---|---|\n| One. | Wait. | |\n| Two. | Raise it. | An event. |\n\nEnd.";
        assert_eq!(
            render(table, 60),
            " • One.\n   remedy: Wait.\n\n • Two.\n   remedy: Raise it.\n   report: An event.\n\nEnd.\n"
        );
    }

    #[test]
    fn a_link_names_its_page() {
        let links =
            "[a](../how-to/topics.md#values), [b](#trim), [c](../reasons/Paused.md), [d](../../deploy/ci)";
        assert_eq!(
            render(links, 60),
            "a (docs/how-to/topics.md), b, c, d (deploy/ci)\n"
        );
    }
}
