//! What a command writes: text on standard output, errors with a next step on standard error.
//!
//! Colour goes to a terminal only, and never under `NO_COLOR`. A reader that has gone, as `head` does, is no
//! error: the command goes on without it, so that its exit code stays the answer.
pub(crate) mod job_log;
pub(crate) mod list;
pub(crate) mod progress_line;
pub(crate) mod table;
pub(crate) mod terminal_page;

use std::fmt;
use std::io::{ErrorKind, Write as _};
use std::os::fd::AsFd;
use std::path::Path;

use anstyle::{AnsiColor, Style};
use anyhow::Context;
use rustix::termios;
use tidemark_core::text;

/// A good state.
pub(crate) const GOOD: Style = AnsiColor::Green.on_default();
/// An error, or a state that needs attention.
pub(crate) const BAD: Style = AnsiColor::Red.on_default().bold();
/// A state in progress, or a partial result.
pub(crate) const PARTLY: Style = AnsiColor::Yellow.on_default();

/// Writes `text` to standard output; returns whether the reader is still there.
///
/// # Errors
/// When it cannot be written for another reason than that the reader has gone.
pub fn show(text: &str) -> anyhow::Result<bool> {
    let mut output = anstream::stdout().lock();
    match output.write_all(text.as_bytes()).and_then(|()| output.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(error).context("write to standard output"),
    }
}

/// `text` in a style, which [`show`] takes away again where no colour belongs.
pub(crate) fn painted(style: Style, text: &str) -> String {
    format!("{style}{text}{style:#}")
}

/// The columns of the terminal that standard output is, if it is one.
pub fn columns() -> Option<usize> {
    columns_of(std::io::stdout())
}

/// The columns of the terminal that `stream` is, if it is one; at least 1.
pub(crate) fn columns_of(stream: impl AsFd) -> Option<usize> {
    let size = termios::tcgetwinsize(stream).ok()?;
    (size.ws_col > 0).then_some(usize::from(size.ws_col))
}

/// The columns that `text` takes on a terminal; its colours take none.
pub(crate) fn width(text: &str) -> usize {
    textwrap::core::display_width(text)
}

/// `lead` and behind it `text`, broken at its spaces into lines of at most `columns` that begin below each
/// other. A word that is longer stays whole.
pub(crate) fn wrapped(lead: &str, text: &str, columns: usize) -> String {
    let words = || text.split(' ').map(width);
    let longest = words().filter(|word| *word <= columns).max().unwrap_or(0);
    // A long lead would leave a thin column only, and a long name needs the line to itself.
    let indent = " ".repeat(width(lead).min(columns / 3).min(columns - longest));
    let options = textwrap::Options::new(columns)
        .subsequent_indent(&indent)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    match words().next() {
        // The first word would stay behind its lead, and overrun the line.
        Some(first) if first <= columns && width(lead) + first > columns => match lead.trim() {
            "" => textwrap::fill(text, options.initial_indent(&indent)),
            _ => textwrap::fill(&format!("{lead}{text}"), options),
        },
        _ => textwrap::fill(text, options.initial_indent(lead)),
    }
}

/// A sentence on lines of its own, [`wrapped`] where standard output is a terminal.
pub(crate) fn paragraph(lead: &str, sentence: &str) -> String {
    match columns() {
        Some(columns) => wrapped(lead, sentence, columns) + "\n",
        None => format!("{lead}{sentence}\n"),
    }
}

/// Prints a note on standard error.
pub fn note(text: &str) {
    let columns = columns_of(std::io::stderr()).unwrap_or(usize::MAX);
    let lines = wrapped(&format!("{} ", painted(PARTLY, "note:")), text, columns) + "\n";
    let _ = anstream::stderr().lock().write_all(lines.as_bytes());
}

/// What to do about an error: its outermost context, printed below it.
#[derive(Debug)]
pub struct Tip(pub String);

impl fmt::Display for Tip {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Prints an error on standard error.
pub(crate) fn complain(error: &anyhow::Error) {
    // An error here means that standard error is closed.
    let text = complaint(error, columns_of(std::io::stderr()));
    let _ = anstream::stderr().lock().write_all(text.as_bytes());
}

/// An error for people: the chain of causes in a sentence, and the tip if it has one.
fn complaint(error: &anyhow::Error, columns: Option<usize>) -> String {
    let tip = error.downcast_ref::<Tip>();
    let first = error.chain().nth(usize::from(tip.is_some()));
    let sentence = first
        .map(tidemark_operator::api_error::describe)
        .unwrap_or_default();
    let lines = |lead: &str, sentence: &str| match columns {
        // Lists have lines of their own.
        Some(columns) if !sentence.contains('\n') => wrapped(lead, sentence, columns) + "\n",
        _ => format!("{lead}{sentence}\n"),
    };
    let mut text = lines(&format!("{} ", painted(BAD, "error:")), &sentence);
    if let Some(Tip(tip)) = tip {
        text.push('\n');
        text.push_str(&lines(&format!("  {} ", painted(GOOD, "tip:")), tip));
    }
    text
}

/// A path as text that does nothing to a terminal or a log.
pub(crate) fn shown_path(path: &Path) -> String {
    text::escaped(&path.to_string_lossy())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(text: &str) -> String {
        anstream::adapter::strip_str(text).to_string()
    }

    #[test]
    fn a_cause_is_printed_once_and_a_tip_below() {
        let cause = std::io::Error::other("it is full");
        let quoting = anyhow::Error::new(cause)
            .context("cannot write x: it is full")
            .context("save");
        assert_eq!(
            plain(&complaint(&quoting, None)),
            "error: save: cannot write x: it is full\n"
        );
        let helped = quoting.context(Tip("make room".to_owned()));
        assert_eq!(
            plain(&complaint(&helped, None)),
            "error: save: cannot write x: it is full\n\n  tip: make room\n"
        );
    }

    #[test]
    fn lines_break_between_words_and_never_within() {
        assert_eq!(wrapped("", "one two three", 80), "one two three");
        assert_eq!(wrapped("* ", "one two three", 9), "* one two\n  three");
        assert_eq!(
            wrapped("* ", "a quite-unbreakable word", 8),
            "* a\n  quite-unbreakable\n  word"
        );
        let coloured = format!("{} two", painted(BAD, "one"));
        assert_eq!(
            plain(&wrapped("", &coloured, 7)),
            "one two",
            "colours take no room"
        );
    }

    #[test]
    fn a_name_that_fits_a_line_never_overruns_it() {
        assert_eq!(
            wrapped("com.acme.v2: ", "is blocked", 14),
            "com.acme.v2:\n    is blocked"
        );
        assert_eq!(
            wrapped("note: ", "see com.acme.v2", 12),
            "note: see\n com.acme.v2"
        );
        assert_eq!(wrapped("    ", "com.acme.v2 is", 12), " com.acme.v2\n is");
    }
}
