//! Reads the XML documents of Eureka clients. An element becomes the JSON value that Eureka's JSON has in its
//! place, so that both syntaxes share a decoder: attributes are `@name`, and text beside them is `$`.
//!
//! Document types and entities of their own are rejected.

use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesRef, BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use serde_json::{Map, Value};

use super::document::decode_element_name;

/// The documents of Eureka have five levels.
const MAX_DEPTH: usize = 16;

/// Why a document is not valid XML. The error does not quote the document, whose names can have any length.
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

/// An element whose end has not been read yet.
struct OpenElement {
    name: String,
    /// Its attributes and children.
    fields: Map<String, Value>,
    text: String,
    has_children: bool,
}

impl From<quick_xml::Error> for XmlError {
    fn from(_: quick_xml::Error) -> XmlError {
        XmlError::Syntax
    }
}

/// Reads a document. Returns the name of its root and the value of the root.
pub(super) fn read_document(text: &str) -> Result<(String, Value), XmlError> {
    let mut reader = Reader::from_str(text.trim_start_matches('\u{feff}'));
    reader.config_mut().expand_empty_elements = true;
    let mut open: Vec<OpenElement> = Vec::new();
    loop {
        match reader.read_event()? {
            Event::Start(_) if open.len() > MAX_DEPTH => return Err(XmlError::Depth),
            Event::Start(start) => open.push(OpenElement::new(&start)?),
            Event::End(_) => {
                let (name, value) = open.pop().ok_or(XmlError::Syntax)?.close();
                let Some(parent) = open.last_mut() else {
                    return Ok((name, value));
                };
                parent.fields.insert(name, value);
                parent.has_children = true;
            }
            Event::Text(text) if open.is_empty() && text.trim_ascii().is_empty() => {}
            Event::Text(text) => current_text(&mut open)?.push_str(&text.xml10_content()),
            Event::CData(text) => current_text(&mut open)?.push_str(&text.xml10_content()),
            Event::GeneralRef(reference) => push_reference(current_text(&mut open)?, &reference)?,
            Event::DocType(_) => return Err(XmlError::DocumentType),
            Event::Eof => return Err(XmlError::Incomplete),
            // The reader reports an empty element as a start and an end.
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
    }
}

/// The text of the innermost element. A document has no text before its root.
fn current_text(open: &mut [OpenElement]) -> Result<&mut String, XmlError> {
    open.last_mut().map(|element| &mut element.text).ok_or(XmlError::Syntax)
}

/// Accepts the number of a character, and the five entities of XML itself.
fn push_reference(text: &mut String, reference: &BytesRef<'_>) -> Result<(), XmlError> {
    match reference.resolve_char_ref()? {
        Some(character) => text.push(character),
        None => text.push_str(resolve_xml_entity(reference).ok_or(XmlError::Syntax)?),
    }
    Ok(())
}

impl OpenElement {
    fn new(start: &BytesStart<'_>) -> Result<OpenElement, XmlError> {
        let name = start.name().into_inner();
        if name.is_empty() {
            return Err(XmlError::Syntax);
        }
        let mut fields = Map::new();
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute.map_err(|_| XmlError::Syntax)?;
            let value = attribute.normalized_value(XmlVersion::Implicit1_0)?;
            fields.insert(format!("@{}", attribute.key.into_inner()), value.into());
        }
        Ok(OpenElement {
            name: decode_element_name(name),
            fields,
            text: String::new(),
            has_children: false,
        })
    }

    /// Returns its name and its value.
    fn close(mut self) -> (String, Value) {
        if self.fields.is_empty() {
            return (self.name, self.text.into());
        }
        // Between children, there is only indentation.
        if !self.has_children && !self.text.trim_ascii().is_empty() {
            self.fields.insert("$".to_owned(), self.text.into());
        }
        (self.name, self.fields.into())
    }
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
    fn invalid_documents_are_rejected() {
        for (text, error) in [
            ("", XmlError::Incomplete),
            ("{}", XmlError::Syntax),
            ("<a>", XmlError::Incomplete),
            ("<a></b>", XmlError::Syntax),
            ("<a b></a>", XmlError::Syntax),
            ("<a>&x;</a>", XmlError::Syntax),
            ("<a b='&x;'/>", XmlError::Syntax),
            ("<></>", XmlError::Syntax),
            ("<a><!DOCTYPE a></a>", XmlError::DocumentType),
            ("<!DOCTYPE a [<!ENTITY x \"y\">]><a>&x;</a>", XmlError::DocumentType),
        ] {
            assert_eq!(read_document(text), Err(error), "{text}");
        }
        assert_eq!(read_document(&"<a>".repeat(100_000)), Err(XmlError::Depth));
    }
}
