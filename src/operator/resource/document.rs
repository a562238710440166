//! YAML (and so JSON) documents as trees that know their lines.
//!
//! A manifest comes from Git, from a template or from a mistake: what it may cost is bounded before it costs
//! anything. Aliases are expanded, as `kubectl` does, and each expansion counts like the text that it
//! replaces.
use std::collections::HashMap;

use serde_json::{Map, Number};
use serde_yaml::granit_parser::{self, Event, Parser, ScalarStyle, ScanError, Span, StrInput};
use tidemark_core::telemetry::text;

/// The most values that one file may hold, aliases expanded. An ordinary Topic has about ten.
pub const MOST_NODES: usize = 250_000;
/// The deepest nesting.
const DEEPEST: usize = 64;

#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Line in the file, counted from 1.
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
}

/// A document that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidDocument {
    /// Line in the file, counted from 1.
    pub line: usize,
    pub message: String,
}

impl Node {
    /// The field of this name, the first where there are several.
    pub fn field(&self, name: &str) -> Option<&MapEntry> {
        match &self.value {
            Value::Map(fields) => fields.iter().find(|field| field.name == name),
            _ => None,
        }
    }

    /// The text of a field that holds text.
    pub fn text(&self, name: &str) -> Option<&str> {
        match &self.field(name)?.node.value {
            Value::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Whether nothing is written, or `null`.
    pub fn is_null(&self) -> bool {
        matches!(&self.value, Value::Scalar { text, quoted: false } if matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL"))
    }

    /// The value as JSON. Only a number that is written as JSON writes it is one: `010`, `0x10` and `6e8`
    /// stay text, because what they mean depends on who reads them.
    pub fn json(&self) -> serde_json::Value {
        match &self.value {
            _ if self.is_null() => serde_json::Value::Null,
            Value::Scalar { text, quoted: true } => text.clone().into(),
            Value::Scalar { text, .. } => plain(text),
            Value::List(items) => items.iter().map(Self::json).collect(),
            Value::Map(fields) => {
                let fields = fields.iter().map(|field| (field.name.clone(), field.node.json()));
                serde_json::Value::Object(fields.collect::<Map<_, _>>())
            }
        }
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

fn plain(text: &str) -> serde_json::Value {
    match text {
        "true" | "True" | "TRUE" => return true.into(),
        "false" | "False" | "FALSE" => return false.into(),
        _ => {}
    }
    let number = text
        .parse::<i64>()
        .map(Number::from)
        .or_else(|_| text.parse::<u64>().map(Number::from))
        .ok()
        .or_else(|| Number::from_f64(text.parse().ok()?))
        .filter(|number| number.to_string() == text);
    number.map_or_else(|| text.into(), serde_json::Value::Number)
}

/// Every document of a stream; one that is malformed does not hide those after it.
pub fn documents(text: &str) -> Vec<Result<Node, InvalidDocument>> {
    let options = granit_parser::options! {
        emit_comments: false,
        flow_nesting_limit: DEEPEST,
        block_nesting_limit: DEEPEST,
    };
    // Editors on Windows begin a file with a byte order mark.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut reader = DocumentReader {
        parser: Parser::new_from_str_with_options(text, options),
        nodes: 0,
        anchors: HashMap::new(),
    };
    let mut documents = Vec::new();
    loop {
        match reader.next_document() {
            Ok(Some(document)) => documents.push(Ok(document)),
            Ok(None) => return documents,
            Err(malformed) => {
                documents.push(Err(malformed));
                if reader.nodes > MOST_NODES || !reader.parser.proceed_next_document().unwrap_or(false) {
                    return documents;
                }
            }
        }
    }
}

struct DocumentReader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    nodes: usize,
    /// Values with a name that aliases refer to.
    anchors: HashMap<usize, Node>,
}

impl<'a> DocumentReader<'a> {
    fn next(&mut self) -> Result<Option<(Event<'a>, Span)>, InvalidDocument> {
        self.parser
            .next_event()
            .transpose()
            .map_err(|error| malformed(&error))
    }

    fn next_document(&mut self) -> Result<Option<Node>, InvalidDocument> {
        self.anchors.clear();
        while let Some((event, span)) = self.next()? {
            match event {
                Event::StreamStart | Event::DocumentStart(..) | Event::DocumentEnd => {}
                Event::StreamEnd => return Ok(None),
                event => return self.node(event, &span).map(Some),
            }
        }
        Ok(None)
    }

    /// One value with all that is in it. The parser's limit on nesting bounds the recursion.
    fn node(&mut self, event: Event<'a>, span: &Span) -> Result<Node, InvalidDocument> {
        let line = span.start.line();
        let (value, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                let quoted =
                    style != ScalarStyle::Plain || tag.is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
                let text = text.into_owned();
                (Value::Scalar { text, quoted }, anchor)
            }
            Event::SequenceStart(_, anchor, _) => (self.list()?, anchor),
            Event::MappingStart(_, anchor, _) => (self.map()?, anchor),
            Event::Alias(anchor) => {
                let Some(named) = self.anchors.get(&anchor) else {
                    let message = "an alias (*name) is inside the value that it refers to".to_owned();
                    return Err(InvalidDocument { line, message });
                };
                let count = named.count();
                let value = named.value.clone();
                self.spend(count, line)?;
                return Ok(Node { line, value });
            }
            _ => {
                let message = "a value is missing".to_owned();
                return Err(InvalidDocument { line, message });
            }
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
            if matches!(event, Event::SequenceEnd) {
                break;
            }
            items.push(self.node(event, &span)?);
        }
        Ok(Value::List(items))
    }

    fn map(&mut self) -> Result<Value, InvalidDocument> {
        let mut fields = Vec::new();
        while let Some((event, span)) = self.next()? {
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let name = self.node(event, &span)?;
            let Value::Scalar { text, .. } = name.value else {
                let message = "the name of a field must be text".to_owned();
                return Err(InvalidDocument {
                    line: name.line,
                    message,
                });
            };
            let Some((event, span)) = self.next()? else { break };
            let node = self.node(event, &span)?;
            fields.push(MapEntry {
                name: text,
                line: name.line,
                node,
            });
        }
        Ok(Value::Map(fields))
    }

    fn spend(&mut self, nodes: usize, line: usize) -> Result<(), InvalidDocument> {
        self.nodes = self.nodes.saturating_add(nodes);
        if self.nodes <= MOST_NODES {
            return Ok(());
        }
        let message =
            format!("the file holds more than {MOST_NODES} values, aliases (*name) expanded; split it");
        Err(InvalidDocument { line, message })
    }
}

fn malformed(error: &ScanError) -> InvalidDocument {
    InvalidDocument {
        line: error.marker().line(),
        message: format!("is not valid YAML: {}", text::escaped(&error.info())),
    }
}

#[cfg(test)]
mod tests;
