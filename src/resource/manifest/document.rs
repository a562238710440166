//! YAML and JSON documents as trees that know their lines, read as `kubectl` reads them.
//!
//! `kubectl` cuts a file at each line that begins with `---`, and reads the pieces as YAML 1.1. Where it drops
//! something in silence, or where other tools would read something else, the document is invalid here.
//!
//! A manifest comes from Git, from a template or from a mistake: what it may cost is bounded before it costs
//! anything. Aliases are expanded, and each expansion counts like the text that it replaces.
use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use serde_json::{Map, Value as Json};
use serde_saphyr::granit_parser::{self, Event, Parser, ScalarStyle, Span, StrInput, Tag};
use tidemark_core::text;

use self::pieces::Piece;

mod pieces;
mod scalar;

/// The most values that one file may hold, aliases expanded. An ordinary Topic has about twenty.
pub(crate) const MAX_NODES: usize = 250_000;
/// The deepest nesting.
pub(crate) const DEEPEST: usize = 64;

#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Line in the file, counted from 1; 0 where there is no file.
    pub line: usize,
    pub value: Value,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// Text as written, without its quotes.
    Scalar {
        text: String,
        /// Whether it can only be text: it is quoted, or a block.
        quoted: bool,
    },
    List(Vec<Node>),
    /// Fields in the order of the file; a field that is given twice is in it twice.
    Map(Vec<MapEntry>),
}

/// A field of a map.
#[derive(Debug, Clone, PartialEq)]
pub struct MapEntry {
    pub name: String,
    pub line: usize,
    pub node: Node,
    /// Whether a merge key (`<<`) brought it.
    pub is_merged: bool,
}

/// The error of the second half of a manifest.
pub(crate) const CUT_IN_TWO: &str = "has no apiVersion and no kind: is there a `---` too many above it?";

/// A document that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidDocument {
    /// Line in the file, counted from 1.
    pub line: usize,
    pub message: String,
    /// A hash of the document's text, which does not depend on where the text is.
    pub fingerprint: u64,
}

impl InvalidDocument {
    fn new(line: usize, message: impl Into<String>) -> Self {
        Self {
            line,
            message: message.into(),
            fingerprint: 0,
        }
    }
}

impl MapEntry {
    pub fn new(name: &str, node: Node) -> Self {
        Self {
            name: name.to_owned(),
            line: node.line,
            node,
            is_merged: false,
        }
    }
}

impl Node {
    /// An object that the API server has sent.
    pub fn from_json(json: &Json) -> Self {
        let scalar = |text, quoted| Value::Scalar { text, quoted };
        let value = match json {
            Json::String(text) => scalar(text.clone(), true),
            Json::Array(items) => Value::List(items.iter().map(Self::from_json).collect()),
            Json::Object(fields) => {
                let fields = fields.iter();
                Value::Map(
                    fields
                        .map(|(name, json)| MapEntry::new(name, Self::from_json(json)))
                        .collect(),
                )
            }
            other => scalar(other.to_string(), false),
        };
        Self { line: 0, value }
    }

    /// The fields of a map; none of anything else.
    pub fn fields(&self) -> &[MapEntry] {
        match &self.value {
            Value::Map(fields) => fields,
            _ => &[],
        }
    }

    /// The entries of a list; none of anything else.
    pub fn items(&self) -> &[Self] {
        match &self.value {
            Value::List(items) => items,
            _ => &[],
        }
    }

    /// The field of this name, the first where there are several.
    pub fn field(&self, name: &str) -> Option<&MapEntry> {
        self.fields().iter().find(|field| field.name == name)
    }

    /// The value at the end of these fields, unless it is null.
    pub fn at(&self, path: &[&str]) -> Option<&Self> {
        let found = path
            .iter()
            .try_fold(self, |node, name| Some(&node.field(name)?.node));
        found.filter(|node| !node.is_null())
    }

    /// The fields of the map at the end of these fields; none without one.
    pub(crate) fn fields_at(&self, path: &[&str]) -> &[MapEntry] {
        self.at(path).map(Self::fields).unwrap_or_default()
    }

    /// The entries of the list at the end of these fields; none without one.
    pub(crate) fn items_at(&self, path: &[&str]) -> &[Self] {
        self.at(path).map(Self::items).unwrap_or_default()
    }

    /// The text of a field that holds text.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.field(name)?.node.as_text()
    }

    /// The text of a field of `metadata`; empty without one.
    pub fn metadata(&self, name: &str) -> &str {
        self.at(&["metadata", name])
            .and_then(Self::as_text)
            .unwrap_or_default()
    }

    /// The value if it is text: `no`, `12` and `null` are only in quotes.
    pub fn as_text(&self) -> Option<&str> {
        match &self.value {
            Value::Scalar { text, quoted } if *quoted || scalar::resolve(text).is_none() => Some(text),
            _ => None,
        }
    }

    /// Whether nothing is written, or `null`.
    pub fn is_null(&self) -> bool {
        matches!(&self.value, Value::Scalar { text, quoted: false } if scalar::is_null(text))
    }

    /// The text of a number whose leading zero changes its value: `010` is 8.
    pub(crate) fn octal(&self) -> Option<&str> {
        match &self.value {
            Value::Scalar { text, quoted: false } if scalar::is_octal(text) => Some(text),
            _ => None,
        }
    }

    /// The first field that is given a second time, at that second place.
    pub fn repeated(&self) -> Option<&MapEntry> {
        let mut names = HashSet::new();
        self.fields().iter().find(|field| !names.insert(&field.name))
    }

    /// The value as `kubectl` sends it.
    pub fn json(&self) -> Json {
        match &self.value {
            Value::Scalar { text, quoted: true } => text.clone().into(),
            Value::Scalar { text, .. } => scalar::resolve(text).unwrap_or_else(|| text.clone().into()),
            Value::List(items) => items.iter().map(Self::json).collect(),
            Value::Map(fields) => {
                let fields = fields.iter().map(|field| (field.name.clone(), field.node.json()));
                Json::Object(fields.collect::<Map<_, _>>())
            }
        }
    }

    /// A hash of the fields and values, which does not depend on lines and comments.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        match &self.value {
            Value::Scalar { text, quoted } => (0, text, quoted).hash(&mut hasher),
            Value::List(items) => items
                .iter()
                .for_each(|item| (1, item.fingerprint()).hash(&mut hasher)),
            Value::Map(fields) => {
                for field in fields {
                    (2, &field.name, field.node.fingerprint()).hash(&mut hasher);
                }
            }
        }
        hasher.finish()
    }

    fn count(&self) -> usize {
        match &self.value {
            Value::Scalar { text, .. } => 1 + text.len() / 256,
            Value::List(items) => 1 + items.iter().map(Self::count).sum::<usize>(),
            Value::Map(fields) => {
                1 + fields
                    .iter()
                    .map(|field| field.name.len() / 256 + field.node.count())
                    .sum::<usize>()
            }
        }
    }
}

/// The fingerprint of anything else than a document.
pub fn fingerprint(of: impl std::hash::Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    hasher.finish()
}

fn parser(text: &str) -> Parser<'_, StrInput<'_>> {
    let options = granit_parser::options! {
        emit_comments: false,
        flow_nesting_limit: DEEPEST,
        block_nesting_limit: DEEPEST,
    };
    Parser::new_from_str_with_options(text, options)
}

/// Every document of a stream; one that is malformed does not hide those after it. A manifest that a stray `---` has cut
/// in two is one malformed document, because its first half alone would reset what the second half sets.
pub fn documents(text: &str) -> Vec<Result<Node, InvalidDocument>> {
    let (mut documents, mut nodes) = (Vec::new(), 0);
    for piece in pieces::split(text) {
        let mut reader = DocumentReader {
            parser: parser(piece.text),
            piece: &piece,
            lines_before: piece.line - 1,
            nodes,
            anchors: HashMap::new(),
        };
        let document = reader.read().map_err(|invalid| InvalidDocument {
            // What follows the limit is not read, so an edit of it is one of this document.
            fingerprint: fingerprint((
                if reader.nodes > MAX_NODES {
                    text
                } else {
                    piece.text
                },
                &invalid.message,
            )),
            ..invalid
        });
        nodes = reader.nodes;
        match (documents.last_mut(), document.transpose()) {
            (Some(last), Some(next)) if is_cut_off(last, &next, &piece) => {
                *last = Err(InvalidDocument {
                    fingerprint: fingerprint((last.as_ref().ok().map(Node::fingerprint), piece.text)),
                    ..InvalidDocument::new(next.map_or(piece.line, |node| node.line), CUT_IN_TWO)
                });
            }
            (_, next) => documents.extend(next),
        }
        if nodes > MAX_NODES {
            break;
        }
    }
    documents
}

/// Whether `next`, which is read from `piece`, is the rest of a manifest that bears on topics.
fn is_cut_off(
    last: &Result<Node, InvalidDocument>,
    next: &Result<Node, InvalidDocument>,
    piece: &Piece<'_>,
) -> bool {
    let kind = last.as_ref().ok().and_then(|last| last.text("kind"));
    let has_head = match next {
        Ok(node) => node.is_null() || node.field("kind").or(node.field("apiVersion")).is_some(),
        Err(_) => !piece.is_indented(),
    };
    !has_head
        && kind.is_some_and(|kind| {
            ["Topic", "KafkaCluster", "List"]
                .iter()
                .any(|end| kind.ends_with(end))
        })
}

/// Whether the text is YAML at all, also with tags, keys and documents that `kubectl` does not take.
pub fn is_well_formed(text: &str) -> bool {
    let mut parser = parser(text);
    loop {
        match parser.next_event() {
            Some(Err(_)) => return false,
            // The parser may take a NUL for the end.
            None | Some(Ok((Event::StreamEnd { .. }, _))) => return !text.contains('\0'),
            Some(Ok(_)) => {}
        }
    }
}

/// The end of a message about a text that has a no-break space outside a comment. Text that is copied from a web page has
/// them, and they look like the spaces that YAML needs.
pub fn no_break_space(text: &str) -> Option<String> {
    let is_in_code = |line: &str| line.split('#').next().is_some_and(|code| code.contains('\u{a0}'));
    let line = text.lines().position(is_in_code)? + 1;
    Some(format!(
        " (line {line} has a no-break space, U+00A0; type a plain space there)"
    ))
}

/// The end of a message about a line that the parser refuses, or about the name of a field.
pub(crate) fn likely_typo(line: &str) -> Option<&'static str> {
    let mut words = line.split(" #").next()?.split([' ', '[', ']', ',', '{', '}']);
    let (name, value) = line
        .trim_start_matches([' ', '-'])
        .split_once(':')
        .unwrap_or_default();
    let is_joined = value.starts_with(|first: char| !first.is_whitespace() && first != '/');
    if words.any(|word| word == "*" || word.starts_with("*.") || word.starts_with("*-")) {
        Some("; a value that begins with * needs quotes, as in '*'")
    } else if is_joined
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || letter == '.')
    {
        Some("; a colon needs a space after it")
    } else {
        None
    }
}

struct DocumentReader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    piece: &'a Piece<'a>,
    /// Lines of the file above the parser's text.
    lines_before: usize,
    nodes: usize,
    /// Values with a name that aliases refer to.
    anchors: HashMap<usize, Node>,
}

impl<'a> DocumentReader<'a> {
    fn next(&mut self) -> Result<Option<(Event<'a>, Span)>, InvalidDocument> {
        self.parser.next_event().transpose().map_err(|error| {
            let lines = self.piece.text.lines().take(error.marker().line());
            let hint = lines
                .skip(error.marker().line().saturating_sub(2))
                .find_map(likely_typo);
            let message = format!(
                "is not valid YAML: {}{}",
                text::escaped(&error.info()),
                hint.unwrap_or_default()
            );
            InvalidDocument::new(self.lines_before + error.marker().line(), message)
        })
    }

    /// The one document of a piece.
    fn read(&mut self) -> Result<Option<Node>, InvalidDocument> {
        // Also an invalid document costs memory.
        self.spend(1, self.piece.line)?;
        self.piece.check()?;
        let mut document: Option<Node> = None;
        while let Some((event, span)) = self.next()? {
            match event {
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                Event::StreamEnd { .. } => break,
                _ if document.is_some() => {
                    return Err(InvalidDocument::new(
                        self.lines_before + span.start.line(),
                        "begins another document, which kubectl would drop: put a line `---` before it, and end \
                         lines with a line feed",
                    ));
                }
                event => document = Some(self.node(event, &span)?),
            }
        }
        Ok(document)
    }

    /// One value with all that is in it. The parser's limit on nesting bounds the recursion.
    fn node(&mut self, event: Event<'a>, span: &Span) -> Result<Node, InvalidDocument> {
        let line = self.lines_before + span.start.line();
        let (value, anchor) = match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id: anchor,
                tag,
                ..
            } => {
                if matches!(style, ScalarStyle::DoubleQuoted { .. }) && self.piece.escapes_a_slash(span) {
                    let message = r"has the escape \/, which kubectl takes only in JSON; write /";
                    return Err(InvalidDocument::new(line, message));
                }
                let value = scalar_value(text.into_owned(), style, tag.as_deref());
                (value.map_err(|why| InvalidDocument::new(line, why))?, anchor)
            }
            Event::SequenceStart { anchor_id, .. } => (self.list()?, anchor_id),
            Event::MappingStart { anchor_id, .. } => (self.map()?, anchor_id),
            Event::Alias {
                anchor_id: anchor, ..
            } => {
                let Some(named) = self.anchors.get(&anchor) else {
                    let message = "an alias (*name) is inside the value that it refers to";
                    return Err(InvalidDocument::new(line, message));
                };
                let count = named.count();
                let value = named.value.clone();
                self.spend(count, line)?;
                return Ok(Node { line, value });
            }
            _ => return Err(InvalidDocument::new(line, "a value is missing")),
        };
        self.spend(1, line)?;
        let node = Node { line, value };
        if anchor > 0 {
            self.spend(node.count(), line)?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn list(&mut self) -> Result<Value, InvalidDocument> {
        let mut items = Vec::new();
        while let Some((event, span)) = self.next()? {
            if matches!(event, Event::SequenceEnd { .. }) {
                break;
            }
            items.push(self.node(event, &span)?);
        }
        Ok(Value::List(items))
    }

    fn map(&mut self) -> Result<Value, InvalidDocument> {
        let mut fields = Vec::new();
        while let Some((event, span)) = self.next()? {
            if matches!(event, Event::MappingEnd { .. }) {
                break;
            }
            let key = self.node(event, &span)?;
            let is_merge = matches!(&key.value, Value::Scalar { text, quoted: false } if text == "<<");
            let name = match key.json() {
                Json::String(name) => name,
                name @ (Json::Bool(_) | Json::Number(_)) => name.to_string(),
                _ => return Err(InvalidDocument::new(key.line, "the name of a field must be text")),
            };
            let Some((event, span)) = self.next()? else { break };
            fields.push(MapEntry {
                name,
                line: key.line,
                node: self.node(event, &span)?,
                is_merged: is_merge,
            });
        }
        if fields.iter().any(|field| field.is_merged) {
            fields = merged(fields)?;
        }
        Ok(Value::Map(fields))
    }

    fn spend(&mut self, nodes: usize, line: usize) -> Result<(), InvalidDocument> {
        self.nodes = self.nodes.saturating_add(nodes);
        if self.nodes <= MAX_NODES {
            return Ok(());
        }
        let message =
            format!("the file holds more than {MAX_NODES} values, aliases (*name) expanded; split it");
        Err(InvalidDocument::new(line, message))
    }
}

fn scalar_value(text: String, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, String> {
    let quoted = match tag.map(|tag| tag.suffix_in_namespace("tag:yaml.org,2002:")) {
        None => !matches!(style, ScalarStyle::Plain { .. }),
        Some(None) => true,
        Some(Some(kind)) => match (kind.as_ref(), scalar::resolve(&text)) {
            ("str", _) => true,
            ("null", Some(Json::Null)) | ("bool", Some(Json::Bool(_))) | ("float", Some(Json::Number(_))) => {
                false
            }
            ("int", Some(Json::Number(_))) if text.parse::<i64>().is_ok() => false,
            (kind, _) => {
                let kind = text::shortened(kind);
                return Err(format!("has the tag !!{kind}; write the value without it"));
            }
        },
    };
    if !quoted && scalar::is_not_finite(&text) {
        return Err(format!(
            "{text} is a number that kubectl cannot send; -1 is no limit"
        ));
    }
    Ok(Value::Scalar { text, quoted })
}

/// Replaces each merge key by the fields of its maps. A field below the merge key overrides it. One above it
/// loses in `kubectl` and wins in kustomize, so where the two differ both stay, as a field that is given twice.
fn merged(written: Vec<MapEntry>) -> Result<Vec<MapEntry>, InvalidDocument> {
    let mut fields: Vec<MapEntry> = Vec::with_capacity(written.len());
    let mut places: HashMap<String, usize> = HashMap::new();
    for field in written {
        if !field.is_merged {
            match places.get(&field.name) {
                Some(&place) if fields[place].is_merged => fields[place] = field,
                _ => {
                    places.insert(field.name.clone(), fields.len());
                    fields.push(field);
                }
            }
            continue;
        }
        let sources = match field.node.value {
            Value::List(sources) => sources,
            _ => vec![field.node],
        };
        // In a list of maps, the first map that has a field counts.
        let mut taken = HashSet::new();
        for source in sources {
            let Value::Map(entries) = source.value else {
                return Err(InvalidDocument::new(
                    field.line,
                    "a merge key (<<) takes a map or a list of maps",
                ));
            };
            let entries: Vec<MapEntry> = entries
                .into_iter()
                .filter(|entry| !taken.contains(&entry.name))
                .collect();
            for mut entry in entries {
                taken.insert(entry.name.clone());
                entry.is_merged = true;
                match places.get(&entry.name) {
                    Some(&place) if fields[place].node.json() == entry.node.json() => continue,
                    Some(_) => entry.line = field.line,
                    None => _ = places.insert(entry.name.clone(), fields.len()),
                }
                fields.push(entry);
            }
        }
    }
    Ok(fields)
}

#[cfg(test)]
mod tests;
