//! The README, for tests of what it says.
use super::documentation::blocks_of;
use super::peers::source;

pub fn text() -> String {
    std::fs::read_to_string(source("README.md")).unwrap()
}

/// The fenced blocks of a language, in order.
pub fn blocks(language: &str) -> Vec<String> {
    let blocks = blocks_of("README.md", &text()).into_iter();
    blocks
        .filter(|block| block.info == language)
        .map(|block| block.text)
        .collect()
}

/// The lines of the first shell block with this text in it. A line that is added fails the test until it is
/// run.
#[track_caller]
pub fn commands<const COUNT: usize>(text: &str) -> [String; COUNT] {
    let block = blocks("sh").into_iter().find(|block| block.contains(text));
    let block = block.unwrap_or_else(|| panic!("the README has no command with {text:?}"));
    let lines: Vec<String> = block.lines().map(str::to_owned).collect();
    lines
        .try_into()
        .unwrap_or_else(|lines| panic!("not {COUNT} commands: {lines:#?}"))
}
