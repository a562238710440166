//! The documentation, so that what is tested is what is written there.
use std::path::{Path, PathBuf};

use super::peers::source;

/// A fenced block of a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// Path of the page in the source tree.
    pub page: String,
    /// The anchor of the last heading of the second level above the block, or nothing.
    pub section: String,
    /// Line of the opening fence, from 1.
    pub line: usize,
    /// What follows the opening fence: the language, then what the tests need to know.
    pub info: String,
    pub text: String,
}

fn collect(folder: &Path, found: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(folder).expect("a folder of the source tree");
    for entry in entries {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            collect(&path, found);
        } else if path.extension().is_some_and(|kind| kind == "md") {
            found.push(path);
        }
    }
}

/// Path in the source tree and text of the README and of each page of the book.
pub fn pages() -> Vec<(String, String)> {
    let mut paths = vec![source("README.md")];
    collect(&source("docs"), &mut paths);
    paths.sort();
    let root = source("");
    let read = |path: PathBuf| {
        let name = path.strip_prefix(&root).expect("below the root").display();
        (name.to_string(), std::fs::read_to_string(&path).expect("text"))
    };
    paths.into_iter().map(read).collect()
}

/// The blocks of a page. A fence may be indented, as in a list; its block is given without the indent.
pub fn blocks_of(page: &str, text: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut section = String::new();
    let mut open: Option<(usize, Block)> = None;
    for (number, line) in text.lines().enumerate() {
        let indent = line.len() - line.trim_start().len();
        match (&mut open, line.trim_start().strip_prefix("```")) {
            (None, Some(info)) => {
                let (page, info) = (page.to_owned(), info.trim().to_owned());
                let block = Block {
                    page,
                    section: section.clone(),
                    line: number + 1,
                    info,
                    text: String::new(),
                };
                open = Some((indent, block));
            }
            (Some(_), Some("")) => blocks.extend(open.take().map(|(_, block)| block)),
            (Some((indent, block)), _) => {
                block.text.push_str(line.get(*indent..).unwrap_or_default());
                block.text.push('\n');
            }
            (None, None) => {
                if let Some(heading) = line.strip_prefix("## ") {
                    section = heading.to_lowercase().replace(' ', "-");
                }
            }
        }
    }
    assert!(open.is_none(), "{page}: a fence is not closed");
    blocks
}

/// The blocks of all pages.
pub fn blocks() -> Vec<Block> {
    let pages = pages();
    pages
        .iter()
        .flat_map(|(page, text)| blocks_of(page, text))
        .collect()
}

/// The kustomization, or another file, that is written under this name.
#[track_caller]
pub fn overlay(file: &str) -> String {
    let begin = format!("# {file}\n");
    let mut blocks = blocks().into_iter().filter(|block| block.info == "yaml");
    let found = blocks.find_map(|block| block.text.strip_prefix(&begin).map(str::to_owned));
    found.unwrap_or_else(|| panic!("no {file}"))
}

/// The one command line with this text in it.
#[track_caller]
pub fn command(text: &str) -> String {
    let blocks = blocks().into_iter().filter(|block| block.info.starts_with("sh"));
    let lines = blocks.flat_map(|block| block.text.lines().map(str::to_owned).collect::<Vec<_>>());
    let mut found: Vec<String> = lines.filter(|line| line.contains(text)).collect();
    found.dedup();
    assert_eq!(found.len(), 1, "commands with {text} in them: {found:?}");
    found.remove(0)
}

/// The one shell block of the book with this text in it.
#[track_caller]
pub fn script(text: &str) -> String {
    let blocks = blocks()
        .into_iter()
        .filter(|block| block.info == "sh" && block.page != "README.md");
    let mut found: Vec<Block> = blocks.filter(|block| block.text.contains(text)).collect();
    assert_eq!(found.len(), 1, "shell blocks with {text} in them: {found:?}");
    found.remove(0).text
}

/// All shell blocks of a page, or of `PAGE#SECTION`, by its path from `docs`. A block that is added fails the test
/// until it is run.
#[track_caller]
pub fn steps<const COUNT: usize>(link: &str) -> [String; COUNT] {
    let (page, section) = link.split_once('#').unwrap_or((link, ""));
    let text = std::fs::read_to_string(source("docs").join(page)).expect(link);
    let own = blocks_of(page, &text)
        .into_iter()
        .filter(|block| block.info == "sh" && (section.is_empty() || block.section == section));
    let steps: Vec<String> = own.map(|block| block.text).collect();
    steps
        .try_into()
        .unwrap_or_else(|steps| panic!("{link} has not {COUNT} shell blocks: {steps:#?}"))
}
