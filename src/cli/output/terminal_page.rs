//! A page of Markdown as text for a terminal.
use anstyle::{AnsiColor, Style};
use pulldown_cmark::{Event, Parser, Tag, TagEnd};

use super::{painted, wrapped};

const HEADING: Style = Style::new().bold();
const CODE: Style = AnsiColor::Cyan.on_default();

/// Breaks paragraphs between words to fit `columns`. Lines of code stay whole, so that they can be pasted.
pub fn render(markdown: &str, columns: usize) -> String {
    let mut page = TerminalPage {
        columns,
        ..TerminalPage::default()
    };
    Parser::new(markdown).for_each(|event| page.add(event));
    format!("{}\n", page.text.trim_end())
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
            _ => {}
        }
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
