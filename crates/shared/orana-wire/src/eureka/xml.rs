//! Reads the XML documents of Eureka clients. An element becomes the JSON value that Eureka's JSON has in its
//! place, so that both syntaxes share a decoder: attributes are `@name`, and text beside them is `$`.
//!
//! Document types and entities of their own are refused.

use serde_json::{Map, Value};

use super::document::decode_element_name;

/// The documents of Eureka have five levels.
const MAX_DEPTH: usize = 16;

/// Why a document is not valid XML.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum XmlError {
    #[error("the document ends too early")]
    Incomplete,
    #[error("an element, attribute or entity is not valid")]
    Syntax,
    #[error("the elements are nested too deeply")]
    Depth,
    #[error("document types are not accepted")]
    DocumentType,
}

/// Reads a document. Returns the name of its root and the value of the root.
pub(super) fn read_document(text: &str) -> Result<(String, Value), XmlError> {
    let mut reader = XmlReader {
        rest: text.trim_start_matches('\u{feff}'),
    };
    reader.skip_prolog()?;
    reader.read_element(0)
}

struct XmlReader<'a> {
    rest: &'a str,
}

impl<'a> XmlReader<'a> {
    fn accept(&mut self, start: &str) -> bool {
        let rest = self.rest.strip_prefix(start);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_ascii_start();
    }

    /// Returns the text before `end`, and continues after it.
    fn read_until(&mut self, end: &str) -> Result<&'a str, XmlError> {
        let (text, rest) = self.rest.split_once(end).ok_or(XmlError::Incomplete)?;
        self.rest = rest;
        Ok(text)
    }

    fn read_name(&mut self) -> Result<&'a str, XmlError> {
        let ends_name = |c: char| c.is_ascii_whitespace() || matches!(c, '/' | '>' | '=' | '<' | '"' | '\'' | '&');
        let end = self.rest.find(ends_name).ok_or(XmlError::Incomplete)?;
        let (name, rest) = self.rest.split_at(end);
        self.rest = rest;
        match name {
            "" => Err(XmlError::Syntax),
            name => Ok(name),
        }
    }

    /// Skips a comment or a processing instruction.
    fn skip_markup(&mut self) -> Result<bool, XmlError> {
        if self.accept("<!--") {
            return self.read_until("-->").map(|_| true);
        }
        if self.accept("<?") {
            return self.read_until("?>").map(|_| true);
        }
        Ok(false)
    }

    fn skip_prolog(&mut self) -> Result<(), XmlError> {
        self.skip_space();
        while self.skip_markup()? {
            self.skip_space();
        }
        match self.rest.starts_with("<!") {
            true => Err(XmlError::DocumentType),
            false => Ok(()),
        }
    }

    fn read_element(&mut self, depth: usize) -> Result<(String, Value), XmlError> {
        if depth > MAX_DEPTH {
            return Err(XmlError::Depth);
        }
        if !self.accept("<") {
            return Err(if self.rest.is_empty() {
                XmlError::Incomplete
            } else {
                XmlError::Syntax
            });
        }
        let name = self.read_name()?;
        let mut fields = Map::new();
        loop {
            self.skip_space();
            if self.accept("/>") {
                return Ok((decode_element_name(name), element_value(fields, String::new(), false)));
            }
            if self.accept(">") {
                break;
            }
            let attribute = self.read_name()?;
            self.skip_space();
            if !self.accept("=") {
                return Err(XmlError::Syntax);
            }
            self.skip_space();
            let quote = ["\"", "'"].into_iter().find(|quote| self.accept(quote));
            let mut value = String::new();
            unescape(self.read_until(quote.ok_or(XmlError::Syntax)?)?, &mut value)?;
            fields.insert(format!("@{attribute}"), value.into());
        }
        let (mut text, mut has_children) = (String::new(), false);
        loop {
            let start = self.rest.find('<').ok_or(XmlError::Incomplete)?;
            let (plain, rest) = self.rest.split_at(start);
            self.rest = rest;
            unescape(plain, &mut text)?;
            if self.accept("</") {
                let end = self.read_until(">")?;
                return match end.trim_ascii_end() == name {
                    true => Ok((decode_element_name(name), element_value(fields, text, has_children))),
                    false => Err(XmlError::Syntax),
                };
            }
            if self.accept("<![CDATA[") {
                text.push_str(self.read_until("]]>")?);
            } else if !self.skip_markup()? {
                let (child, value) = self.read_element(depth + 1)?;
                fields.insert(child, value);
                has_children = true;
            }
        }
    }
}

fn element_value(mut fields: Map<String, Value>, text: String, has_children: bool) -> Value {
    if fields.is_empty() {
        return text.into();
    }
    // Between children, there is only indentation.
    if !has_children && !text.trim_ascii().is_empty() {
        fields.insert("$".to_owned(), text.into());
    }
    fields.into()
}

fn unescape(text: &str, out: &mut String) -> Result<(), XmlError> {
    let mut rest = text;
    while let Some((plain, escaped)) = rest.split_once('&') {
        out.push_str(plain);
        let (entity, after) = escaped.split_once(';').ok_or(XmlError::Syntax)?;
        let number = |digits: &str| match digits.strip_prefix('x') {
            Some(digits) => u32::from_str_radix(digits, 16).ok(),
            None => digits.parse().ok(),
        };
        let character = match entity {
            "lt" => Some('<'),
            "gt" => Some('>'),
            "amp" => Some('&'),
            "quot" => Some('"'),
            "apos" => Some('\''),
            entity => entity.strip_prefix('#').and_then(number).and_then(char::from_u32),
        };
        out.push(character.ok_or(XmlError::Syntax)?);
        rest = after;
    }
    out.push_str(rest);
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_element_becomes_the_value_that_json_has_in_its_place() {
        let text = "<?xml version=\"1.0\"?><!-- a --><instance>\n <port enabled='true'>80&#56;0</port>\n \
                    <metadata><a__b>x &lt; y</a__b><c><![CDATA[<&]]></c><d/></metadata></instance>";
        let expected = json!({
            "port": { "@enabled": "true", "$": "8080" },
            "metadata": { "a_b": "x < y", "c": "<&", "d": "" },
        });
        assert_eq!(read_document(text), Ok(("instance".to_owned(), expected)));
    }

    #[test]
    fn invalid_documents_are_refused() {
        for (text, error) in [
            ("", XmlError::Incomplete),
            ("{}", XmlError::Syntax),
            ("<a>", XmlError::Incomplete),
            ("<a></b>", XmlError::Syntax),
            ("<a b></a>", XmlError::Syntax),
            ("<a>&x;</a>", XmlError::Syntax),
            ("<!DOCTYPE a [<!ENTITY x \"y\">]><a>&x;</a>", XmlError::DocumentType),
        ] {
            assert_eq!(read_document(text), Err(error), "{text}");
        }
        assert_eq!(read_document(&"<a>".repeat(100_000)), Err(XmlError::Depth));
    }
}
