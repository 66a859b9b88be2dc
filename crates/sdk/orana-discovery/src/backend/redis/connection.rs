//! A connection to one server: sends commands and reads the replies in order. It does not interpret
//! them.

use std::time::Duration;

use bytes::BytesMut;
use orana_core::ServiceUrl;
use orana_wire::redis::{RedisCommand, RedisReply, ReplyDecoder, ReplyLimits};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::failure::RedisConnectionError;
use crate::backend::server_address::ServerAddress;

/// Limits for a reply. A longer text cannot be a valid URL, and a larger list is not usable.
pub(super) const REPLY_LIMITS: ReplyLimits = ReplyLimits {
    text: ServiceUrl::MAX_BYTES,
    total: 64 * 1024 * 1024,
    elements: 400_000,
};

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of bytes to reserve for each read.
const READ_CHUNK_SIZE: usize = 16 * 1024;

pub(crate) struct RedisConnection {
    stream: TcpStream,
    input: BytesMut,
    output: BytesMut,
    decoder: ReplyDecoder,
}

impl RedisConnection {
    pub(super) async fn open(server: &ServerAddress) -> Result<RedisConnection, RedisConnectionError> {
        let stream = match timeout(CONNECT_TIMEOUT, TcpStream::connect((&*server.host, server.port))).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(RedisConnectionError::new(error.to_string())),
            Err(_) => return Err(RedisConnectionError::new("connection attempt timed out")),
        };
        stream
            .set_nodelay(true)
            .map_err(|error| RedisConnectionError::new(error.to_string()))?;
        Ok(RedisConnection {
            stream,
            input: BytesMut::new(),
            output: BytesMut::new(),
            decoder: ReplyDecoder::new(REPLY_LIMITS),
        })
    }

    /// Sets the limit for the length of a text in bytes.
    pub(crate) fn set_max_text(&mut self, text: usize) {
        self.decoder = ReplyDecoder::new(ReplyLimits { text, ..REPLY_LIMITS });
    }

    /// Sends commands and waits for a reply to each.
    ///
    /// # Errors
    /// The connection failed or the replies took longer than `limit`. It must not be used again.
    pub(crate) async fn execute(
        &mut self,
        commands: &[RedisCommand],
        limit: Duration,
    ) -> Result<Vec<RedisReply>, RedisConnectionError> {
        let response = async {
            self.send(commands).await?;
            let mut replies = Vec::with_capacity(commands.len());
            while replies.len() < commands.len() {
                replies.push(self.next_reply().await?);
            }
            Ok(replies)
        };
        match timeout(limit, response).await {
            Ok(replies) => replies,
            Err(_) => Err(RedisConnectionError::new(format!("no response within {limit:?}"))),
        }
    }

    /// Sends commands without waiting.
    pub(crate) async fn send(&mut self, commands: &[RedisCommand]) -> Result<(), RedisConnectionError> {
        self.output.clear();
        commands.iter().for_each(|command| command.encode(&mut self.output));
        let sent = self.stream.write_all(&self.output).await;
        sent.map_err(|error| RedisConnectionError::new(error.to_string()))
    }

    /// Waits for the next reply. Cancel-safe.
    pub(crate) async fn next_reply(&mut self) -> Result<RedisReply, RedisConnectionError> {
        loop {
            if let Some(reply) = self.try_next_reply()? {
                return Ok(reply);
            }
            self.input.reserve(READ_CHUNK_SIZE);
            match self.stream.read_buf(&mut self.input).await {
                Ok(0) => return Err(RedisConnectionError::new("the server closed the connection")),
                Ok(_) => {}
                Err(error) => return Err(RedisConnectionError::new(error.to_string())),
            }
        }
    }

    /// Returns the next reply if it has arrived already.
    pub(super) fn try_next_reply(&mut self) -> Result<Option<RedisReply>, RedisConnectionError> {
        let next = self.decoder.next(&mut self.input);
        next.map_err(|error| RedisConnectionError::new(error.to_string()))
    }
}
