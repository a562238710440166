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
