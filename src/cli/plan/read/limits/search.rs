//! Finds the limits in a text, by its keys and its indentation.
use std::collections::HashMap;

use tidemark_core::text::truncated;
use tidemark_resource::manifest::document::{Node, Value, fingerprint};

use super::{LimitSubject, Statement, WrittenLimit, WrittenLimits};
use crate::plan::read::mentions::keys::{KeyContext, words};
use crate::plan::read::mentions::{deleting_tool, is_prose};

/// A text without any of these has no limit, and nothing that one could be added to.
const STEMS: [&str; 5] = ["retention", "cleanup", "kafka", "topic", "redpanda"];
/// The most characters of a value that are compared.
const MAX_VALUE: usize = 256;
/// The most variables that a value is followed through.
const MAX_INDIRECTIONS: usize = 4;
/// The words of a command after which it names its topic.
const BEFORE_TOPIC: [&str; 5] = ["--topic", "--entity-name", "alter-config", "update", "create"];
/// Blocks with the settings of the block around them.
const OF_SETTINGS: [&str; 4] = ["config", "configs", "configuration", "settings"];

/// A line with its continuations.
struct Line {
    number: usize,
    indent: usize,
    text: String,
}

/// A line that others are indented below.
#[derive(Clone, Copy)]
struct Block<'a> {
    indent: usize,
    header: &'a str,
    scope: u64,
    context: KeyContext,
}

impl Block<'_> {
    /// The scope of a block in this one, by the [`words`] of its header.
    fn scope_of(&self, name: &str) -> u64 {
        if OF_SETTINGS.contains(&name.trim_matches('.')) {
            self.scope
        } else {
            fingerprint((self.scope, name))
        }
    }
}

impl WrittenLimits {
    /// `names` has the name of the file, which is the same on both sides of a change.
    pub(crate) fn in_text(file: &str, names: &str, text: &str) -> Option<Self> {
        Self::search(file, names, text, true, false)
    }

    pub(crate) fn in_terraform(file: &str, names: &str, text: &str) -> Option<Self> {
        Self::search(file, names, text, true, true)
    }

    /// `names` tells the document from all others.
    pub(crate) fn in_document(file: &str, names: &str, document: &Node) -> Option<Self> {
        let mut text = String::new();
        outline(document, 0, &mut text);
        Self::search(file, names, &text, false, false)
    }

    fn search(file: &str, names: &str, text: &str, has_lines: bool, is_terraform: bool) -> Option<Self> {
        let lower = text.to_ascii_lowercase();
        STEMS.iter().find(|stem| lower.contains(**stem))?;
        let lines = lines(text);
        let top = Block {
            indent: 0,
            header: "",
            scope: 0,
            context: KeyContext::for_document(names, text),
        };
        let mut found = Self {
            file: file.to_owned(),
            identity: fingerprint(names),
            is_terraform,
            limits: Vec::new(),
            scopes: [top.scope].into(),
        };
        let placed = placed(&lines, top);
        // A variable has the last value before its use, else the first after it.
        let assigned = placed
            .iter()
            .rev()
            .filter_map(|(line, around, _)| assignment(line, around));
        let mut variables: HashMap<String, String> = assigned.collect();
        for (line, around, own) in &placed {
            found.scopes.insert(own.scope);
            // `orders = local.month` may become a block with a limit of its own.
            let attribute = attribute(&line.text).map(|(name, _)| around.scope_of(&words(name)));
            found.scopes.extend(attribute);
            let number = if has_lines { line.number } else { 0 };
            let values = values(line, around, own);
            if !values.is_empty() {
                let (statement, topic) = (statement(&line.text), topic(&line.text));
                found
                    .limits
                    .extend(values.into_iter().map(|(subject, own_key, value)| WrittenLimit {
                        line: number,
                        statement: match subject {
                            LimitSubject::Setting(_) => statement,
                            LimitSubject::Deletion(_) => Statement::Alters,
                        },
                        subject,
                        value: resolved(value, &variables),
                        own_key,
                        scope: own.scope,
                        topic,
                    }));
            }
            variables.extend(assignment(line, around));
        }
        Some(found)
    }
}

/// Writes a document as indented text, with the arguments of a command in one line.
fn outline(node: &Node, depth: usize, text: &mut String) {
    let scalar = |node: &Node| match &node.value {
        Value::Scalar { text, .. } => Some(text.clone()),
        _ => None,
    };
    let write = |text: &mut String, lines: &str| {
        for line in lines.lines() {
            text.extend([" ".repeat(depth).as_str(), line, "\n"]);
        }
    };
    match &node.value {
        Value::Scalar { text: lines, .. } => write(text, lines),
        Value::List(items) => {
            write(text, &Vec::from_iter(items.iter().filter_map(scalar)).join(" "));
            for item in items.iter().filter(|item| scalar(item).is_none()) {
                let name = item.text("name").unwrap_or("-");
                match item.at(&["value"]).and_then(scalar) {
                    Some(value) => write(text, &format!("{name}={value}")),
                    None => {
                        write(text, &format!("{name}:"));
                        outline(item, depth + 1, text);
                    }
                }
            }
        }
        Value::Map(fields) => {
            for field in fields.iter().filter(|field| !is_prose(&field.name, &field.node)) {
                match scalar(&field.node).filter(|value| !value.contains('\n')) {
                    Some(value) => write(text, &format!("{}: {value}", field.name)),
                    None => {
                        write(text, &format!("{}:", field.name));
                        outline(&field.node, depth + 1, text);
                    }
                }
            }
        }
    }
}

/// The lines without their comments.
fn lines(text: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    let mut is_continued = false;
    for (index, whole) in text.lines().enumerate() {
        let line = whole.trim();
        if line.is_empty() || line.starts_with('#') || line.starts_with("//") {
            continue;
        }
        let comment = [" #", " //"].iter().filter_map(|mark| line.find(mark)).min();
        let line = line.split_at(comment.unwrap_or(line.len())).0.trim_end();
        let code = line.trim_end_matches('\\');
        match lines.last_mut().filter(|_| is_continued) {
            Some(last) => last.text.extend([" ", code]),
            None => lines.push(Line {
                number: index + 1,
                indent: whole.len() - whole.trim_start().len(),
                text: code.to_owned(),
            }),
        }
        is_continued = code.len() < line.len();
    }
    lines
}

/// Each line with the block around it, and with the block that its own keys are in: `orders = { retention_ms = 1 }` is one.
fn placed<'a>(lines: &'a [Line], top: Block<'a>) -> Vec<(&'a Line, Block<'a>, Block<'a>)> {
    let mut open: Vec<Block<'a>> = Vec::new();
    let mut placed = Vec::with_capacity(lines.len());
    for (index, line) in lines.iter().enumerate() {
        while open.pop_if(|block| block.indent >= line.indent).is_some() {}
        let around = open.last().copied().unwrap_or(top);
        let has_body = lines.get(index + 1).is_some_and(|next| next.indent > line.indent);
        let brace = line
            .text
            .split_once('{')
            .filter(|(header, _)| !header.ends_with('$'));
        let header = brace
            .map(|(header, _)| attribute(header).map_or(header, |(name, _)| name))
            .or(has_body.then_some(line.text.as_str()));
        let own = header.map_or(around, |header| {
            let name = words(header);
            Block {
                indent: line.indent,
                header,
                scope: around.scope_of(&name),
                context: around.context.below(&name),
            }
        });
        open.extend(has_body.then_some(own));
        placed.push((line, around, own));
    }
    placed
}

/// The name and the expression in `NAME = EXPRESSION`.
fn attribute(line: &str) -> Option<(&str, &str)> {
    let (name, expression) = line.split_once(" = ")?;
    Some((name.trim_end(), expression))
}

/// The [`words`] of what `config = local.month` or `config = merge(local.month, {` takes the settings of a topic from.
fn shared_settings(line: &str, around: &Block<'_>) -> Option<String> {
    let (name, expression) = attribute(line)?;
    let source = words(expression.split('{').next()?.trim_start_matches("merge("));
    let is_of_topic = OF_SETTINGS.contains(&name) && words(around.header).contains(".topic.");
    (is_of_topic && source != ".").then_some(source)
}

fn is_in_key(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-".contains(character)
}

/// Each key of a line, with what follows it.
fn keys(mut rest: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let from_key = rest.split_at(rest.find(is_in_key)?).1;
        let end = from_key.find(|character| !is_in_key(character));
        let (key, after) = from_key.split_at(end.unwrap_or(from_key.len()));
        rest = after;
        Some((key, after))
    })
}

/// The name in `variable "NAME"`.
fn terraform_variable(header: &str) -> Option<&str> {
    header.strip_prefix("variable ")?.split('"').nth(1)
}

/// The limits that a line sets, and the deletion that it runs, each with its [`WrittenLimit::own_key`] and its value.
fn values(line: &Line, around: &Block<'_>, own: &Block<'_>) -> Vec<(LimitSubject, Option<u64>, String)> {
    if let Some(tool) = deleting_tool(&line.text) {
        return vec![(LimitSubject::Deletion(tool), None, String::new())];
    }
    let variable = terraform_variable(own.header).or(terraform_variable(around.header));
    let resets = line.text.contains("--delete");
    let limit = |(key, after): (&str, &str)| {
        let key = variable.filter(|_| key == "default").unwrap_or(key);
        let of_kafka = own.context.setting("", key);
        let name = of_kafka.or_else(|| own.context.likeness(key));
        let name = name.filter(|name| name.contains("retention") || name.contains("cleanup.policy"))?;
        let value = match assigned(after) {
            None if key.starts_with("--") => Some(value(after.trim_start(), false)),
            None => resets.then(String::new),
            value => value,
        };
        let own_key = of_kafka.is_none().then(|| fingerprint(words(key)));
        Some((LimitSubject::Setting(name), own_key, value?))
    };
    let shared = shared_settings(&line.text, around).and_then(|source| {
        let name = around.context.likeness("retention")?;
        Some((LimitSubject::Setting(name), None, source))
    });
    keys(&line.text).filter_map(limit).chain(shared).collect()
}

/// The value that `after` gives to the key before it.
fn assigned(after: &str) -> Option<String> {
    let sign = after.trim_start_matches(['"', '\'', '\\', ' ']);
    let rest = sign
        .strip_prefix(['=', ':'])
        .filter(|rest| !rest.starts_with('='))?;
    // A block follows, whose own keys count.
    let value = Some(rest.trim_start()).filter(|value| !["", "{", "["].contains(value))?;
    Some(self::value(value, value.len() < rest.len()))
}

/// The value that a text begins with, without quotes and spaces. Only an expression has spaces outside brackets.
fn value(text: &str, is_expression: bool) -> String {
    let (mut value, mut depth) = (String::new(), 0_usize);
    for (at, character) in text.char_indices().take(MAX_VALUE) {
        let is_policy = || {
            let next = keys(text.split_at(at).1).next();
            next.is_some_and(|(word, _)| ["compact", "delete"].contains(&word))
        };
        match character {
            '(' | '{' | '[' => depth += 1,
            ')' | '}' | ']' if depth > 0 => depth -= 1,
            ',' if depth > 0 || is_policy() => {}
            ' ' | '\t' if depth > 0 || is_expression => continue,
            '"' | '\'' | '\\' => continue,
            ')' | '}' | ']' | ',' | ';' | ' ' | '\t' => break,
            _ => {}
        }
        value.push(character);
    }
    value
}

/// The variable that a line sets, by the name that values use for it.
fn assignment(line: &Line, around: &Block<'_>) -> Option<(String, String)> {
    if let Some(name) = terraform_variable(&line.text).or(terraform_variable(around.header)) {
        let (_, after) = keys(&line.text).find(|(key, _)| *key == "default")?;
        return Some((format!("var.{name}"), assigned(after)?));
    }
    let mut keys =
        keys(&line.text).skip_while(|(key, _)| ["export", "local", "locals", "readonly"].contains(key));
    let (name, after) = keys.next()?;
    let is_local = around.header.starts_with("locals") || line.text.starts_with("locals");
    let prefix = if is_local { "local." } else { "" };
    Some((format!("{prefix}{name}"), assigned(after)?))
}

/// A value with its variables replaced, as far as its file sets them.
fn resolved(mut value: String, variables: &HashMap<String, String>) -> String {
    for _ in 0..MAX_INDIRECTIONS {
        let (mut next, mut copied) = (String::new(), 0);
        for (key, after) in keys(&value) {
            let is_variable = value.contains('$') || key.contains('.') || !key.contains(char::is_lowercase);
            // In `MS=${MS:-1000}` the default counts.
            if let Some(known) = variables
                .get(key)
                .filter(|_| is_variable && !after.starts_with(":-"))
            {
                let end = value.len() - after.len();
                next.extend([value.get(copied..end - key.len()).unwrap_or_default(), known]);
                copied = end;
            }
        }
        next.push_str(value.split_at(copied).1);
        value = truncated(&next, MAX_VALUE);
    }
    value
}

fn statement(line: &str) -> Statement {
    let words = words(line);
    let has = |verbs: &[&str]| verbs.iter().any(|verb| words.contains(verb));
    if has(&[".alter.", ".add.config.", ".delete.config.", ".topic.update."]) {
        Statement::Alters
    } else if has(&[".create."]) {
        Statement::Creates
    } else {
        Statement::Declares
    }
}

/// A hash of the topic that a command names. Where a deletion has no such word, all of the command stands for it.
fn topic(line: &str) -> Option<u64> {
    let words = line.split([' ', '=']).filter(|word| !word.is_empty());
    let mut from_flag = words.skip_while(|word| !BEFORE_TOPIC.contains(word));
    let named = from_flag
        .nth(1)
        .map(|topic| fingerprint(topic.trim_matches(['"', '\''])));
    named.or_else(|| deleting_tool(line).map(|_| fingerprint(line)))
}
