//! Shows a request of the API as commands for a shell, so that an operator can turn a page into a script.

use orana_api::{EncodedRequest, Endpoint, RequestInput};
use serde_json::{Map, Value};

/// The request for `orana api` and for curl. `origin` is `http://HOST:PORT`.
pub(crate) fn shell_commands<E: Endpoint>(request: &E, origin: &str, needs_token: bool) -> Vec<String> {
    match request.encode() {
        Ok(encoded) => commands_for(encoded, E::INPUT, origin, needs_token),
        // The call itself reports a request that cannot be encoded.
        Err(_) => Vec::new(),
    }
}

fn commands_for(request: EncodedRequest, input: RequestInput, origin: &str, needs_token: bool) -> Vec<String> {
    let EncodedRequest {
        method, target, body, ..
    } = request;
    let mut orana = format!("orana api request {method} {}", shell_word(&target));
    let mut curl = format!("curl -X {method} {}", shell_word(&format!("{origin}{target}")));
    match input {
        RequestInput::Query => {}
        RequestInput::Text => {
            orana.push_str(" --file FILE");
            curl.push_str(" --data-binary @FILE");
        }
        RequestInput::Json => {
            let document = shell_word(&without_absent_fields(&body));
            orana.push_str(&format!(" {document}"));
            curl.push_str(&format!(" -H 'Content-Type: application/json' -d {document}"));
        }
    }
    if needs_token {
        curl.push_str(" -H \"Authorization: Bearer $ORANA_TOKEN\"");
    }
    vec![orana, curl]
}

fn without_absent_fields(object: &[u8]) -> String {
    let Ok(mut fields) = serde_json::from_slice::<Map<String, Value>>(object) else {
        return String::from_utf8_lossy(object).into_owned();
    };
    fields.retain(|_, value| !value.is_null());
    Value::Object(fields).to_string()
}

fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use orana_api::changes::UndoChange;
    use orana_api::configs::{ConfigName, PutDraft};

    use super::*;

    #[test]
    fn a_document_is_quoted_and_a_text_comes_from_a_file() {
        let undo = UndoChange {
            id: "7".into(),
            reason: Some("it's slow".into()),
            dry_run: true,
        };
        let expected = r#"orana api request POST '/v1/changes/7/undo' '{"dry_run":true,"reason":"it'\''s slow"}'"#;
        assert_eq!(shell_commands(&undo, "http://h:1", false)[0], expected);

        let draft = PutDraft {
            config: ConfigName::new("dev", "G", "a"),
            content: "secret".into(),
            based_on: None,
        };
        let expected = [
            "orana api request PUT '/v1/configs/dev/G/a/draft' --file FILE",
            r#"curl -X PUT 'http://h:1/v1/configs/dev/G/a/draft' --data-binary @FILE -H "Authorization: Bearer $ORANA_TOKEN""#,
        ];
        assert_eq!(shell_commands(&draft, "http://h:1", true), expected);
    }
}
