//! The value of `sasl.jaas.config`, as Kafka's `JaasConfig` reads it with `java.io.StreamTokenizer`:
//! `MODULE FLAG NAME=VALUE…;`. No error quotes it.
use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

const FLAGS: [&str; 4] = ["REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"];

const FORM: &str = "is not MODULE required NAME=\"VALUE\" …; as Kafka's clients read it: put each value in double \
                    quotes, and end the entry with a semicolon";

/// The one login module of a client. Not `Debug`: it may hold a password.
pub(super) struct JaasEntry {
    pub options: BTreeMap<String, String>,
    /// Why Kafka's clients would reject it, although its meaning is clear; worded to follow the key.
    pub defect: Option<&'static str>,
    /// Whether a value has no quotes. What follows its first space may then pass for the name of an option.
    pub has_bare_value: bool,
}

enum Token {
    /// A word, or what is in quotes.
    Text(String),
    Equals,
    Semicolon,
    /// A number or a sign, which no entry has outside quotes.
    Other,
}

/// What a value without quotes can be.
#[derive(Clone, Copy, PartialEq)]
enum BareValues {
    /// A word, as in Java.
    Words,
    /// Anything up to a blank or a semicolon, such as an ARN.
    UpToBlank,
}

/// # Errors
/// Why it is invalid, worded to follow the key.
pub(super) fn parse(text: &str) -> Result<JaasEntry, &'static str> {
    read(text, BareValues::Words).or_else(|_| {
        Ok(JaasEntry {
            defect: Some("has a value that needs quotes"),
            ..read(text, BareValues::UpToBlank)?
        })
    })
}

fn read(text: &str, bare_values: BareValues) -> Result<JaasEntry, &'static str> {
    let mut tokenizer = Tokenizer {
        characters: text.chars().peekable(),
        bare_values,
        is_at_value: false,
        may_hide_end: false,
        has_bare_value: false,
    };
    let tokens: Vec<Token> = tokenizer.by_ref().collect();
    let mut defect = None;
    let mut rest = match tokens.as_slice() {
        [Token::Text(module), ..] if module.is_empty() => return Err(FORM),
        [Token::Text(_), Token::Text(flag), rest @ ..] if FLAGS.contains(&flag.to_uppercase().as_str()) => {
            rest
        }
        [Token::Text(_), rest @ ..] => {
            defect = Some("lacks the word required after its login module");
            rest
        }
        _ => return Err(FORM),
    };
    let mut options = BTreeMap::new();
    while let [Token::Text(name), Token::Equals, Token::Text(value), later @ ..] = rest {
        options.insert(name.clone(), value.clone());
        rest = later;
    }
    match rest {
        [Token::Semicolon] => {}
        [] if !tokenizer.may_hide_end => defect = defect.or(Some("lacks the semicolon at its end")),
        [Token::Semicolon, ..] => return Err("goes on after its semicolon; a client has one login module"),
        _ => return Err(FORM),
    }
    Ok(JaasEntry {
        options,
        defect,
        has_bare_value: tokenizer.has_bare_value,
    })
}

struct Tokenizer<'a> {
    characters: Peekable<Chars<'a>>,
    bare_values: BareValues,
    /// Whether the last token was `=`.
    is_at_value: bool,
    /// Whether there was a comment or an open quote, which may have swallowed a part of the entry.
    may_hide_end: bool,
    has_bare_value: bool,
}

impl Iterator for Tokenizer<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        let is_at_value = std::mem::take(&mut self.is_at_value);
        let takes_anything = is_at_value && self.bare_values == BareValues::UpToBlank;
        loop {
            let first = self.characters.next()?;
            self.has_bare_value |= is_at_value && first > ' ' && !matches!(first, '"' | '\'');
            match first {
                '\0'..=' ' => {}
                ';' => return Some(Token::Semicolon),
                quote @ ('"' | '\'') => return Some(Token::Text(self.quoted(quote))),
                first if takes_anything => return Some(self.run(first, |next| next > ' ' && next != ';')),
                '/' => self.skip_comment(),
                '=' => {
                    self.is_at_value = true;
                    return Some(Token::Equals);
                }
                first if begins_word(first) => return Some(self.run(first, continues_word)),
                _ => return Some(Token::Other),
            }
        }
    }
}

impl Tokenizer<'_> {
    /// A single slash begins a comment too, and takes the next character with it even if that ends the line.
    fn skip_comment(&mut self) {
        self.may_hide_end = true;
        if self.characters.next() == Some('*') {
            while let Some(character) = self.characters.next() {
                if character == '*' && self.characters.next_if_eq(&'/').is_some() {
                    break;
                }
            }
        } else {
            while self.characters.next_if(|next| !ends_line(*next)).is_some() {}
        }
    }

    fn run(&mut self, first: char, goes_on: impl Fn(char) -> bool) -> Token {
        let rest = std::iter::from_fn(|| self.characters.next_if(|next| goes_on(*next)));
        Token::Text(std::iter::once(first).chain(rest).collect())
    }

    /// The end of a line closes a quote too.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(character) = self.characters.next_if(|next| !ends_line(*next)) {
            match character {
                '\\' => text.extend(self.escaped()),
                _ if character == quote => return text,
                _ => text.push(character),
            }
        }
        self.may_hide_end = true;
        text
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.characters.next()? {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            first @ '0'..='7' => {
                let more = if first <= '3' { 2 } else { 1 };
                let rest = std::iter::from_fn(|| self.characters.next_if(|next| next.is_digit(8)));
                let digits: String = std::iter::once(first).chain(rest.take(more)).collect();
                char::from(u8::from_str_radix(&digits, 8).ok()?)
            }
            other => other,
        })
    }
}

fn begins_word(character: char) -> bool {
    matches!(character, 'a'..='z' | 'A'..='Z' | '_' | '$' | '\u{a0}'..)
}

fn continues_word(character: char) -> bool {
    begins_word(character) || matches!(character, '0'..='9' | '.' | '-')
}

fn ends_line(character: char) -> bool {
    matches!(character, '\n' | '\r')
}
