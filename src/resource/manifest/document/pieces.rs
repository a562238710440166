//! Cuts a file into the texts of its documents, where `kubectl` cuts it.
use serde::de::IgnoredAny;
use serde_saphyr::granit_parser::Span;

use super::InvalidDocument;

/// Editors on Windows begin a file with it, and `cat` leaves it in the middle of a stream.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The text of one document.
#[derive(Debug)]
pub struct Piece<'a> {
    pub text: &'a str,
    /// Its first line in the file, counted from 1.
    pub line: usize,
    form: PieceForm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PieceForm {
    Json,
    Yaml,
    /// The piece begins with a line that has more than `---`.
    AfterBadSeparator,
}

pub fn split(text: &str) -> Vec<Piece<'_>> {
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    json_objects(text).unwrap_or_else(|| yaml_documents(text))
}

/// Objects that follow each other without a separator, as `jq` prints them.
fn json_objects(text: &str) -> Option<Vec<Piece<'_>>> {
    if !text.trim_start().starts_with('{') {
        return None;
    }
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut pieces, mut start, mut line) = (Vec::new(), 0, 1);
    while let Some(object) = objects.next() {
        object.ok()?;
        let text = text.get(start..objects.byte_offset())?;
        let form = PieceForm::Json;
        pieces.push(Piece { text, line, form });
        line += text.matches('\n').count();
        start = objects.byte_offset();
    }
    Some(pieces)
}

fn yaml_documents(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut cut = |range: std::ops::Range<usize>, line, form| {
        let text = text
            .get(range)
            .unwrap_or_default()
            .trim_start_matches(BYTE_ORDER_MARK);
        if !text.is_empty() {
            pieces.push(Piece { text, line, form });
        }
    };
    let (mut start, mut first_line, mut form, mut offset) = (0, 1, PieceForm::Yaml, 0);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        if let Some(rest) = line.strip_prefix("---").map(str::trim) {
            cut(start..offset, first_line, form);
            (start, first_line, form) = if rest.is_empty() || rest.starts_with('#') {
                (offset + line.len(), number + 1, PieceForm::Yaml)
            } else {
                (offset, number, PieceForm::AfterBadSeparator)
            };
        }
        offset += line.len();
    }
    cut(start..offset, first_line, form);
    pieces
}

impl Piece<'_> {
    /// Whether its first line that is more than a comment is indented.
    pub(super) fn is_indented(&self) -> bool {
        let mut lines = self.text.lines();
        let first = lines.find(|line| !matches!(line.trim_start().chars().next(), None | Some('#')));
        first.is_some_and(|line| line.starts_with(' '))
    }

    /// Whether the text in double quotes at `span` has the one escape that YAML 1.1 lacks.
    pub(crate) fn escapes_a_slash(&self, span: &Span) -> bool {
        let written = span.slice(self.text).unwrap_or_default();
        self.form != PieceForm::Json && written.split(r"\\").any(|part| part.contains(r"\/"))
    }

    /// Finds what a parser of YAML 1.2 would take, and `kubectl` refuses or reads otherwise.
    pub fn check(&self) -> Result<(), InvalidDocument> {
        let invalid = |at: usize, message: String| {
            let before = self.text.get(..at).unwrap_or_default();
            Err(InvalidDocument::new(
                self.line + before.matches('\n').count(),
                message,
            ))
        };
        if let Some(at) = self.text.find('\0') {
            let message =
                "has zero bytes: it is damaged, or UTF-16 without a byte order mark; save it as UTF-8";
            return invalid(at, message.to_owned());
        }
        if self.form == PieceForm::AfterBadSeparator {
            let message = "is no separator for kubectl: only a comment may follow `---` on its line";
            return invalid(0, message.to_owned());
        }
        if self.form == PieceForm::Json || self.text.is_ascii() || !self.text.contains("Topic") {
            return Ok(());
        }
        let is_break =
            |(_, character): &(usize, char)| matches!(character, '\u{85}' | '\u{2028}' | '\u{2029}');
        match self.text.char_indices().find(is_break) {
            Some((at, character)) => invalid(
                at,
                format!(
                    "has the character U+{:04X}, which ends a line for kubectl only; remove it",
                    u32::from(character)
                ),
            ),
            None => Ok(()),
        }
    }
}
