//! Cases for the outcome of calls: overloads, exceptions, futures, timeouts, attachments.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use orana::{Client, Error, ErrorCode, Value};

use super::beans::Refused;
use super::canonical;
use super::cases::CaseChecker;
use super::contract::{Corpus, CorpusClient};
use super::flags::ProgramFlags;
use super::samples;

/// Long enough for a trivial call on a busy host.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs all cases.
pub(super) async fn run(corpus: &CorpusClient, flags: &ProgramFlags, cases: &mut CaseChecker) -> Result<()> {
    overloads(corpus, cases).await;
    exceptions(corpus, cases).await;
    futures(corpus, cases).await;
    attachments(corpus, cases).await;
    one_way(corpus, cases).await?;
    timeout(corpus, cases).await;
    wrong_version(flags, cases).await?;
    echo_service(corpus, cases).await;
    Ok(())
}

async fn overloads(corpus: &CorpusClient, cases: &mut CaseChecker) {
    cases
        .check_text("overload.string", "String \"a\"", corpus.same_string("a".into()))
        .await;
    cases.check_text("overload.int", "int 5", corpus.same_int(5)).await;
    cases
        .check_text("overload.integer", "Integer 5", corpus.same_integer(Some(5)))
        .await;
    cases
        .check_text("overload.integer-null", "Integer null", corpus.same_integer(None))
        .await;
    cases
        .check_text(
            "overload.string-int",
            "String,int \"a\" 5",
            corpus.same_string_int("a".into(), 5),
        )
        .await;
    cases
        .check_text("overload.list", "List [1]", corpus.same_list(vec![Value::Int(1)]))
        .await;
}

async fn exceptions(corpus: &CorpusClient, cases: &mut CaseChecker) {
    cases.check_equal("void", &(), corpus.nothing()).await;
    let call = thrown(corpus.declared("no 中".into(), 7));
    cases
        .check_text("exception.declared", "org.example.peer.Refused: no 中", call)
        .await;
    let call = async {
        match corpus.declared("no".into(), 7).await {
            Ok(response) => Ok(response),
            Err(error) => match orana::exception::caught::<Refused>(&error) {
                Some(rejected) => Ok(format!("{:?} {}", rejected.exception.message, rejected.code)),
                None => Err(error),
            },
        }
    };
    cases
        .check_text("exception.declared-field", "Some(\"no\") 7", call)
        .await;
    for (kind, expected) in [
        ("runtime", "java.lang.RuntimeException: why"),
        ("state", "java.lang.IllegalStateException: why"),
    ] {
        let call = thrown(corpus.undeclared(kind.into(), "why".into()));
        cases.check_text(&format!("exception.{kind}"), expected, call).await;
    }
    let call = async {
        let thrown = thrown(corpus.undeclared("foreign".into(), "far".into())).await?;
        let right = thrown.starts_with("java.lang.RuntimeException: ") && thrown.contains("far");
        Ok(if right { "as a RuntimeException".into() } else { thrown })
    };
    cases
        .check_text("exception.foreign", "as a RuntimeException", call)
        .await;
}

async fn futures(corpus: &CorpusClient, cases: &mut CaseChecker) {
    cases.check_text("future", "x", corpus.later("x".into(), 50)).await;
    let call = thrown(corpus.later_refused("late".into(), 1));
    cases
        .check_text("future.refused", "org.example.peer.Refused: late", call)
        .await;
    // Many calls in flight on one connection, with replies in another order.
    let call = async {
        let calls = (0..100).map(|number| {
            let corpus = corpus.clone();
            tokio::spawn(async move { corpus.later(format!("call {number}"), (100 - number) * 5).await })
        });
        let mut wrong = 0;
        for (number, call) in calls.collect::<Vec<_>>().into_iter().enumerate() {
            let response = call
                .await
                .map_err(|error| Error::new(ErrorCode::Unknown, error.to_string()))??;
            wrong += i32::from(response != format!("call {number}"));
        }
        Ok(wrong)
    };
    cases.check_equal("concurrent", &0, call).await;
}

async fn attachments(corpus: &CorpusClient, cases: &mut CaseChecker) {
    let sent = [("peer.a", "1"), ("peer.b", "a b"), ("peer.c", "")];
    let sent = sent.map(|(name, text)| (name.to_owned(), text.to_owned()));
    let mut back = BTreeMap::new();
    let call = async {
        let with = |calls, (name, text): &(String, String)| orana::Reference::attachment(calls, name, text);
        let accompanied = corpus.with(|calls| sent.iter().fold(calls, with));
        let (arrived, answered) = orana::call::with_response_context(accompanied.attachments("peer.".into())).await;
        let of_ours = answered
            .attachments
            .iter()
            .filter(|(name, _)| name.starts_with("back."));
        back.extend(of_ours.map(|(name, text)| (name.to_string(), text.to_string())));
        arrived
    };
    cases
        .check_value("attachments.there", &BTreeMap::from(sent.clone()), call)
        .await;
    let mut expected: BTreeMap<String, String> = sent
        .iter()
        .map(|(name, text)| (format!("back.{name}"), text.clone()))
        .collect();
    expected.insert("back.count".into(), "3".into());
    cases
        .check_value("attachments.back", &expected, async { Ok(back) })
        .await;
    let unicode = corpus.with(|calls| calls.attachment("peer.u", "中 😀"));
    let expected = BTreeMap::from([("peer.u".to_owned(), "中 😀".to_owned())]);
    cases
        .check_value("attachments.unicode", &expected, unicode.attachments("peer.".into()))
        .await;
    let nothing = BTreeMap::<String, String>::new();
    cases
        .check_value("attachments.not-kept", &nothing, corpus.attachments("peer.".into()))
        .await;
}

async fn one_way(corpus: &CorpusClient, cases: &mut CaseChecker) -> Result<()> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let text = format!("notice {} {}", std::process::id(), now.as_nanos());
    let call = async {
        let one_way_corpus = corpus.with(|calls| calls.one_way());
        for _ in 0..20 {
            one_way_corpus.notice(text.clone()).await?;
        }
        let start = Instant::now();
        loop {
            let noticed = corpus.noticed(text.clone()).await?;
            if noticed >= 20 || start.elapsed() > WAIT_TIMEOUT {
                return Ok(noticed);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    cases.check_equal("one-way", &20, call).await;
    Ok(())
}

async fn timeout(corpus: &CorpusClient, cases: &mut CaseChecker) {
    cases.check_equal("slow", &100, corpus.slow(100)).await;
    let impatient = corpus.with(|calls| calls.timeout(SHORT_TIMEOUT));
    let call = async {
        let start = Instant::now();
        let outcome = impatient.slow(5_000).await;
        let took = start.elapsed();
        let error = match outcome {
            Ok(response) => return Ok(format!("the result {response}")),
            Err(error) if error.code() == ErrorCode::Timeout => error,
            Err(error) => return Err(error),
        };
        let in_time = took >= SHORT_TIMEOUT && took < Duration::from_millis(4_500);
        Ok(if in_time {
            "in time".into()
        } else {
            format!("after {took:?}: {error}")
        })
    };
    cases.check_text("timeout", "in time", call).await;
    cases
        .check_value(
            "timeout.next-call",
            &Some("x".to_owned()),
            impatient.echo_string(Some("x".into())),
        )
        .await;
}

async fn wrong_version(flags: &ProgramFlags, cases: &mut CaseChecker) -> Result<()> {
    let refer = flags.refer::<CorpusClient>().version("0.0.0-missing").check(false);
    let missing = refer.await?;
    let call = async {
        match missing.echo_string(Some("x".into())).await {
            Ok(response) => Ok(format!("the result {response:?}")),
            Err(error) if error.code() == ErrorCode::Timeout => Err(error),
            Err(_) => Ok("refused".into()),
        }
    };
    cases.check_text("wrong-version", "refused", call).await;
    Ok(())
}

async fn echo_service(corpus: &CorpusClient, cases: &mut CaseChecker) {
    for (name, value) in [
        ("string", "text".into()),
        ("int", Value::Int(5)),
        ("null", Value::Null),
        ("list", Value::list([Value::Int(1), "two".into()])),
        ("item", samples::value(&samples::item())),
    ] {
        let expected = canonical::text_of(&value);
        let arguments = [value];
        let call = async {
            let response = corpus
                .reference()
                .call("$echo", &["java.lang.Object"], &arguments)
                .await?;
            Ok(canonical::text_of(&response))
        };
        cases.check_text(&format!("$echo.{name}"), &expected, call).await;
    }
}

/// The class and message of the exception that a call throws.
async fn thrown<T: std::fmt::Debug>(call: impl Future<Output = orana::Result<T>>) -> orana::Result<String> {
    match call.await {
        Ok(response) => Ok(format!("the result {response:?}")),
        Err(error) => match error.exception() {
            Some(exception) => Ok(format!(
                "{}: {}",
                exception.class,
                exception.message.as_deref().unwrap_or("no message")
            )),
            None => Err(error),
        },
    }
}
