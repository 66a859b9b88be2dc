//! Reads the query of a URL and the body of a form.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use orana_api::{Problem, ProblemCode, message};
use orana_core::percent;

const MAX_FIELDS: usize = 5_000;

type FormResult<T> = Result<T, Box<Problem>>;

/// Names and values in the order of the form. A name can occur several times.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct FormValues(pub(crate) Vec<(String, String)>);

impl FormValues {
    pub(crate) fn parse(text: &str) -> FormResult<FormValues> {
        let mut values = Vec::new();
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            check_room(&values)?;
            let (name, value) = pair.split_once('=').unwrap_or((pair, "true"));
            values.push((decode(name)?, decode(value)?));
        }
        Ok(FormValues(values))
    }

    /// The body of a POST. A file in the field `NAME` becomes two values, so that a review can pass it on in hidden
    /// fields: `NAME` with its content in Base64, and `NAME-name`.
    pub(crate) async fn read(content_type: &str, body: &[u8]) -> FormResult<FormValues> {
        let Ok(boundary) = multer::parse_boundary(content_type) else {
            return FormValues::parse(&String::from_utf8_lossy(body));
        };
        let whole = futures_util::stream::iter([Ok::<_, std::convert::Infallible>(body.to_vec())]);
        let mut parts = multer::Multipart::new(whole, boundary);
        let mut values = Vec::new();
        while let Some(part) = parts.next_field().await.map_err(malformed)? {
            check_room(&values)?;
            let name = part.name().unwrap_or_default().to_owned();
            let file_name = part.file_name().map(str::to_owned);
            let content = part.bytes().await.map_err(malformed)?;
            match file_name {
                Some(file_name) => {
                    values.push((format!("{name}-name"), file_name));
                    values.push((name, BASE64_STANDARD.encode(content)));
                }
                None => values.push((name, String::from_utf8_lossy(&content).into_owned())),
            }
        }
        Ok(FormValues(values))
    }

    pub(crate) fn all<'a>(&'a self, name: &str) -> Vec<&'a str> {
        let named = self.0.iter().filter(|(other, _)| other == name);
        named.map(|(_, value)| value.as_str()).collect()
    }

    /// The last value with this name, so that a button overrides a hidden field before it.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).pop()
    }
}

/// Decodes a segment of a path, where `+` is no space.
pub(crate) fn decode_segment(segment: &str) -> FormResult<String> {
    decode(&segment.replace('+', "%2B"))
}

fn decode(text: &str) -> FormResult<String> {
    Ok(percent::decode(text).map_err(malformed)?.into_owned())
}

fn malformed(error: impl std::fmt::Display) -> Problem {
    Problem::new(ProblemCode::BadRequest, format!("invalid URL or form: {error}"))
}

fn check_room(values: &[(String, String)]) -> FormResult<()> {
    if values.len() < MAX_FIELDS {
        return Ok(());
    }
    let cause = message!(TooManyFields, "a form has at most {limit} fields", limit = MAX_FIELDS);
    Err(Problem::new(ProblemCode::PayloadTooLarge, cause).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_boxes_with_one_name_are_one_list() {
        let values = FormValues::parse("key=a%2Cb&q=x+y&key=c&flag").unwrap();
        assert_eq!(values.all("key"), ["a,b", "c"]);
        assert_eq!(values.get("q"), Some("x y"));
        assert_eq!(values.get("flag"), Some("true"));
        assert_eq!(decode_segment("a+b%2Fc").unwrap(), "a+b/c");
    }

    #[test]
    fn a_form_is_rejected_rather_than_read_in_part() {
        assert_eq!(FormValues::parse("q=%9d%b").unwrap_err().status, 400);
        assert_eq!(
            FormValues::parse(&"a=1&".repeat(MAX_FIELDS + 1)).unwrap_err().status,
            413
        );
    }
}
