//! Calls without the interface: objects are maps, or JSON.

use orana::{Client, Reference, Value};

use super::beans::{Colour, Item, Parent};
use super::canonical;
use super::cases::CaseChecker;
use super::contract::CorpusClient;

const TEXT: &str = "java.lang.String";
const ITEM: &str = "org.example.peer.Item";

/// Runs all cases.
pub(super) async fn run(corpus: &CorpusClient, cases: &mut CaseChecker) {
    let corpus = corpus.reference();
    plain(corpus, cases).await;
    objects(corpus, cases).await;
    overloads(corpus, cases).await;
    failures(corpus, cases).await;
    json(corpus, cases).await;
}

async fn plain(corpus: &Reference, cases: &mut CaseChecker) {
    let list = Value::list([Value::Int(1), "a".into()]);
    for (name, method, kind, value) in [
        ("string", "echoString", TEXT, "中".into()),
        ("null", "echoString", TEXT, Value::Null),
        ("int", "echoInt", "int", Value::Int(5)),
        ("long", "echoLong", "long", Value::Long(5)),
        ("boxed", "echoBoxedInt", "java.lang.Integer", Value::Int(5)),
        ("double", "echoDouble", "double", Value::Double(1.1)),
        ("boolean", "echoBoolean", "boolean", Value::Bool(true)),
        ("date", "echoDate", "java.util.Date", Value::Date(5)),
        ("enum", "echoColour", "org.example.peer.Colour", "GREEN".into()),
        (
            "ints",
            "echoInts",
            "int[]",
            Value::typed_list("[int", [1.into(), 2.into()]),
        ),
        (
            "strings",
            "echoStrings",
            "java.lang.String[]",
            Value::typed_list("[string", ["a".into(), "b".into()]),
        ),
        ("list", "echoList", "java.util.List", list),
        ("map", "echoMap", "java.util.Map", Value::map([("a", Value::Int(1))])),
    ] {
        let expected = canonical::text_of(&value);
        let arguments = [value];
        let call = async {
            Ok(canonical::text_of(
                &corpus.call_generic(method, Some(&[kind]), &arguments).await?,
            ))
        };
        cases.check_text(&format!("generic.{name}"), &expected, call).await;
    }
    cases
        .check_value(
            "generic.void",
            &Value::Null,
            corpus.call_generic("nothing", Some(&[]), &[]),
        )
        .await;
    let arguments = ["x".into(), Value::Int(20)];
    let call = corpus.call_generic("later", Some(&[TEXT, "int"]), &arguments);
    cases.check_value("generic.future", "x", call).await;
}

async fn objects(corpus: &Reference, cases: &mut CaseChecker) {
    let call = async {
        let item = corpus
            .call_generic("echoItem", Some(&[ITEM]), &[item_as_map(false)])
            .await?;
        let text = |value: Option<&Value>| value.map_or_else(|| "nothing".to_owned(), canonical::text_of);
        let inner = item.get("inner").and_then(|inner| inner.get("name"));
        Ok(["class", "name", "id", "colour", "labels"]
            .map(|name| text(item.get(name)))
            .into_iter()
            .chain([text(inner)])
            .collect::<Vec<_>>()
            .join(" "))
    };
    let expected = format!("\"{ITEM}\" \"outer\" 7L \"GREEN\" map{{1=\"one\"}} \"inner\"");
    cases.check_text("generic.item", &expected, call).await;
    let arrived = canonical::text_of(&canonical::text_of(&item_as_object()));
    let arguments = [item_as_map(false)];
    let call = corpus.call_generic("describeItem", Some(&[ITEM]), &arguments);
    cases
        .check_text("generic.item-arrived", &arrived, canonical_text(call))
        .await;
    let arguments = [item_as_map(true)];
    let call = corpus.call_generic("describe", Some(&["java.lang.Object"]), &arguments);
    cases
        .check_text("generic.object-by-class", &arrived, canonical_text(call))
        .await;
}

async fn overloads(corpus: &Reference, cases: &mut CaseChecker) {
    for (name, kind, value, expected) in [
        ("int", "int", Value::Int(5), "int 5"),
        ("integer", "java.lang.Integer", Value::Int(5), "Integer 5"),
        ("string", TEXT, "a".into(), "String \"a\""),
        ("list", "java.util.List", Value::list([Value::Int(1)]), "List [1]"),
    ] {
        let arguments = [value];
        let call = async { corpus.call_generic("same", Some(&[kind]), &arguments).await };
        cases
            .check_value(&format!("generic.overload-{name}"), expected, call)
            .await;
    }
    let arguments = ["a".into(), Value::Int(1)];
    let call = corpus.call_generic("same", Some(&[TEXT, "int"]), &arguments);
    cases.check_value("generic.several", "String,int \"a\" 1", call).await;
}

async fn failures(corpus: &Reference, cases: &mut CaseChecker) {
    for (name, method, types, arguments, expected) in [
        (
            "declared",
            "declared",
            [TEXT, "int"],
            ["no".into(), Value::Int(7)],
            "org.example.peer.Refused: Some(\"no\")",
        ),
        (
            "undeclared",
            "undeclared",
            [TEXT, TEXT],
            ["state".into(), "bad".into()],
            "java.lang.IllegalStateException: Some(\"bad\")",
        ),
    ] {
        let call = async {
            match corpus.call_generic(method, Some(&types), &arguments).await {
                Ok(response) => Ok(canonical::text_of(&response)),
                Err(error) => match error.exception() {
                    Some(thrown) => Ok(format!("{}: {:?}", thrown.class, thrown.message)),
                    None => Err(error),
                },
            }
        };
        cases.check_text(&format!("generic.{name}"), expected, call).await;
    }
    let call = async {
        match corpus.call_generic("noSuchMethod", Some(&[TEXT]), &["a".into()]).await {
            Ok(response) => Ok(canonical::text_of(&response)),
            Err(error) if error.code() == orana::ErrorCode::Timeout => Err(error),
            Err(_) => Ok("refused".into()),
        }
    };
    cases.check_text("generic.no-such-method", "refused", call).await;
}

/// The results are JSON as well. A provider on Dubbo 2.7 only supports `json-arrived`.
async fn json(corpus: &Reference, cases: &mut CaseChecker) {
    cases
        .check_text("json.string", "\"x\"", with_json(corpus, "echoString", TEXT, "\"x\""))
        .await;
    cases
        .check_text("json.int", "5", with_json(corpus, "echoInt", "int", "5"))
        .await;
    let json = r#"{"name":"outer","id":7,"numbers":[1,2],"colour":"GREEN"}"#;
    let item = Item {
        name: Some("outer".into()),
        parent: Parent { id: 7, note: None },
        numbers: Some(vec![1, 2].into()),
        colour: Some(Colour::Green),
        ..Item::default()
    };
    let call = async {
        // A JSON string, or the plain text.
        let response = with_json(corpus, "describeItem", ITEM, json).await?;
        let response = response.replace("\\\"", "\"").replace("\\u003d", "=");
        let right = response.contains(&canonical::text_of(&item));
        Ok(if right { "as sent".into() } else { response })
    };
    cases.check_text("json-arrived.item", "as sent", call).await;
    let call = async {
        let response = with_json(corpus, "echoItem", ITEM, json).await?.replace(' ', "");
        let parts = ["\"name\":\"outer\"", "\"id\":7", "[1,2]", "\"GREEN\""];
        Ok(if parts.iter().all(|part| response.contains(part)) {
            "has all".into()
        } else {
            response
        })
    };
    cases.check_text("json.item", "has all", call).await;
}

async fn with_json(corpus: &Reference, method: &str, kind: &str, json: &str) -> orana::Result<String> {
    let arguments = [
        Value::from(method),
        Value::typed_list("[string", [kind.into()]),
        Value::typed_list("[object", [json.into()]),
    ];
    let types = [TEXT, "java.lang.String[]", "java.lang.Object[]"];
    let response = corpus
        .clone()
        .attachment("generic", "gson")
        .call("$invoke", &types, &arguments)
        .await?;
    Ok(response
        .as_text()
        .map_or_else(|| canonical::text_of(&response), str::to_owned))
}

async fn canonical_text(call: impl Future<Output = orana::Result<Value>>) -> orana::Result<String> {
    call.await.map(|value| canonical::text_of(&value))
}

fn item_as_object() -> Item {
    let inner = Item {
        name: Some("inner".into()),
        ..Item::default()
    };
    Item {
        name: Some("outer".into()),
        parent: Parent { id: 7, note: None },
        colour: Some(Colour::Green),
        numbers: Some(vec![1, 2].into()),
        labels: Some([(1, Some("one".into()))].into()),
        inner: Some(inner.into()),
        ..Item::default()
    }
}

fn item_as_map(with_class: bool) -> Value {
    let mut entries = vec![
        ("name", "outer".into()),
        ("id", Value::Long(7)),
        ("colour", "GREEN".into()),
        ("numbers", Value::typed_list("[int", [Value::Int(1), Value::Int(2)])),
        ("labels", Value::map([(Value::Int(1), Value::from("one"))])),
        ("inner", Value::map([("name", Value::from("inner"))])),
    ];
    if with_class {
        entries.push(("class", ITEM.into()));
    }
    Value::map(entries)
}
