//! The Pub/Sub connection: selects the channels and interprets the messages. It reads no lists.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use orana_wire::redis::{RedisCommand, RedisReply, escape_pattern};
use tokio::time::timeout;

use super::RedisSession;
use crate::backend::redis::failure::RedisConnectionError;

/// Maximum number of channels in one command.
const MAX_CHANNELS_PER_COMMAND: usize = 256;

/// A reply on the Pub/Sub connection.
pub(super) enum PubSubReply {
    Message,
    Confirmation,
    Pong,
    Error(String),
}

impl RedisSession<'_> {
    /// Subscribes to exactly the channels of the watched keys: with one pattern if a watch needs all
    /// interfaces. Ends the watches whose channels the server refuses.
    pub(super) async fn update_channels(&mut self) -> Result<(), RedisConnectionError> {
        let settings = Arc::clone(&self.state.settings);
        let pattern = format!("{}*", escape_pattern(&settings.root));
        let refusal = |channel: &str, text: String| settings.command_error("cannot subscribe", channel, &text);
        if self.state.watch_list.watches_all_interfaces() && !self.all_channels {
            let command = RedisCommand::new("PSUBSCRIBE").with(&pattern);
            match self.send_and_confirm(command, 1).await? {
                Ok(()) => self.all_channels = true,
                Err(text) => self.state.watch_list.search_failed(&refusal(&pattern, text), true),
            }
        }
        let needs_all = self.state.watch_list.watches_all_interfaces();
        let wanted: BTreeSet<_> = match needs_all {
            true => BTreeSet::new(),
            false => self.state.watch_list.keys().into_iter().collect(),
        };
        let added: Vec<_> = wanted.difference(&self.channels).cloned().collect();
        let removed: Vec<_> = self.channels.difference(&wanted).cloned().collect();
        for batch in added.chunks(MAX_CHANNELS_PER_COMMAND) {
            if self.change_channels("SUBSCRIBE", batch).await?.is_ok() {
                self.channels.extend(batch.iter().cloned());
                continue;
            }
            // The server refuses the command because of a single channel.
            for channel in batch {
                match self.change_channels("SUBSCRIBE", slice::from_ref(channel)).await? {
                    Ok(()) => drop(self.channels.insert(Arc::clone(channel))),
                    Err(text) => self.state.watch_list.key_refused(channel, &refusal(channel, text)),
                }
            }
        }
        for batch in removed.chunks(MAX_CHANNELS_PER_COMMAND) {
            if let Err(text) = self.change_channels("UNSUBSCRIBE", batch).await? {
                return Err(RedisConnectionError::new(text));
            }
        }
        self.channels.retain(|channel| wanted.contains(channel));
        if self.all_channels && !needs_all {
            let command = RedisCommand::new("PUNSUBSCRIBE").with(&pattern);
            if let Err(text) = self.send_and_confirm(command, 1).await? {
                return Err(RedisConnectionError::new(text));
            }
            self.all_channels = false;
        }
        Ok(())
    }

    async fn change_channels(
        &mut self,
        command: &'static str,
        channels: &[Arc<str>],
    ) -> Result<Result<(), String>, RedisConnectionError> {
        let names = channels.iter().map(|channel| channel.as_bytes());
        self.send_and_confirm(RedisCommand::new(command).with_all(names), channels.len())
            .await
    }

    /// Sends a command about channels and waits for `times` confirmations.
    async fn send_and_confirm(
        &mut self,
        command: RedisCommand,
        mut times: usize,
    ) -> Result<Result<(), String>, RedisConnectionError> {
        let limit = self.state.settings.request_timeout;
        let result = async {
            self.pubsub.send(&[command]).await?;
            while times > 0 {
                let reply = self.pubsub.next_reply().await?;
                match self.handle_pubsub_reply(reply)? {
                    PubSubReply::Confirmation => times -= 1,
                    PubSubReply::Error(text) => return Ok(Err(text)),
                    PubSubReply::Message | PubSubReply::Pong => {}
                }
            }
            Ok(Ok(()))
        };
        match timeout(limit, result).await {
            Ok(result) => result,
            Err(_) => Err(RedisConnectionError::new(format!("no response within {limit:?}"))),
        }
    }

    pub(super) fn handle_pubsub_reply(&mut self, reply: RedisReply) -> Result<PubSubReply, RedisConnectionError> {
        self.ping_sent_at = None;
        let parts = match reply {
            RedisReply::Array(parts) => parts,
            RedisReply::Status(_) => return Ok(PubSubReply::Pong),
            RedisReply::Error(text) => return Ok(PubSubReply::Error(text)),
            _ => return Err(RedisConnectionError::new("invalid Pub/Sub message")),
        };
        let Some(RedisReply::Text(kind)) = parts.first() else {
            return Err(RedisConnectionError::new("invalid Pub/Sub message"));
        };
        let channel = match &**kind {
            b"message" => parts.get(1),
            b"pmessage" => parts.get(2),
            b"pong" => return Ok(PubSubReply::Pong),
            _ => return Ok(PubSubReply::Confirmation),
        };
        // The text of the message does not matter; the key is read again.
        if let Some(RedisReply::Text(channel)) = channel
            && let Some(key) = self.state.watch_list.key_for_channel(channel)
        {
            self.stale_keys.insert(key);
        }
        Ok(PubSubReply::Message)
    }
}
