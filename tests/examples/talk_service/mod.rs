//! `org.example.peer.Talk`: a protobuf service with all four kinds of methods.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use orana::call::GrpcStatus;
use orana::{Context, Error, ErrorCode, Result, Stream};

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Word {
    #[prost(string, tag = "1")]
    pub(crate) text: String,
    #[prost(int32, tag = "2")]
    pub(crate) number: i32,
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) data: bytes::Bytes,
    #[prost(int64, tag = "4")]
    pub(crate) size: i64,
    #[prost(btree_map = "string, string", tag = "5")]
    pub(crate) heard: BTreeMap<String, String>,
}

/// The descriptors are optional. With them, tools such as grpcurl need no `.proto` file.
#[orana::service(interface = "org.example.peer.Talk", protobuf, descriptors = include_bytes!("talk.binpb"))]
pub(crate) trait Talk {
    /// Returns the word, with the attachments `peer-…` in `heard`.
    async fn echo(&self, word: Word) -> Result<Word>;
    /// Returns the word `number` times, numbered from 1.
    async fn count(&self, word: Word) -> Result<impl Stream<Item = Result<Word>>>;
    /// Returns the joined texts, their number, and the size of their data.
    async fn join(&self, words: impl Stream<Item = Result<Word>>) -> Result<Word>;
    /// Returns each word at once, until `bye`.
    async fn chat(&self, words: impl Stream<Item = Result<Word>>) -> Result<impl Stream<Item = Result<Word>>>;
}

#[allow(dead_code, reason = "the consumer example only uses the trait")]
pub(crate) struct WordServer;

impl Talk for WordServer {
    async fn echo(&self, mut word: Word) -> Result<Word> {
        execute_order(&word.text).await?;
        if let Some(context) = Context::current() {
            let attachments = context
                .attachments()
                .iter()
                .filter(|(name, _)| name.starts_with("peer-"));
            word.heard = attachments
                .map(|(name, text)| (name.to_owned(), text.to_owned()))
                .collect();
            if (1..=100).contains(&word.text.len()) && word.text.bytes().all(|byte| byte.is_ascii_graphic()) {
                context.set_response_attachment("peer-reply", word.text.as_str());
            }
        }
        Ok(word)
    }

    async fn count(&self, word: Word) -> Result<impl Stream<Item = Result<Word>> + 'static> {
        Ok(stream::try_unfold((word, 0), |(word, sent)| async move {
            if sent >= word.number {
                return execute_order(&word.text).await.map(|()| None);
            }
            let number = sent + 1;
            Ok(Some((Word { number, ..word.clone() }, (word, number))))
        }))
    }

    async fn join(&self, words: impl Stream<Item = Result<Word>> + Send) -> Result<Word> {
        let (mut words, mut texts, mut joined) = (pin!(words), Vec::new(), Word::default());
        while let Some(word) = words.try_next().await? {
            execute_order(&word.text).await?;
            joined.number += 1;
            joined.size += word.data.len() as i64;
            texts.push(word.text);
        }
        joined.text = texts.join(",");
        Ok(joined)
    }

    async fn chat(
        &self,
        words: impl Stream<Item = Result<Word>> + Send + 'static,
    ) -> Result<impl Stream<Item = Result<Word>> + 'static> {
        let words = words.take_while(|word| std::future::ready(!word.as_ref().is_ok_and(|word| word.text == "bye")));
        Ok(words.and_then(|word| async { execute_order(&word.text).await.map(|()| word) }))
    }
}

/// Some texts are orders: `status:CODE:MESSAGE`, `throw:MESSAGE` and `sleep:MILLIS`.
#[allow(dead_code, reason = "the consumer example only uses the trait")]
async fn execute_order(text: &str) -> Result<()> {
    let invalid = |_| Error::from_status(GrpcStatus::INVALID_ARGUMENT, format!("`{text}` needs a number"));
    match text.split_once(':') {
        Some(("status", rest)) => {
            let (code, message) = rest.split_once(':').unwrap_or((rest, ""));
            return Err(Error::from_status(GrpcStatus(code.parse().map_err(invalid)?), message));
        }
        Some(("throw", message)) => return Err(Error::new(ErrorCode::Business, message)),
        Some(("sleep", millis)) => tokio::time::sleep(Duration::from_millis(millis.parse().map_err(invalid)?)).await,
        _ => {}
    }
    Ok(())
}
