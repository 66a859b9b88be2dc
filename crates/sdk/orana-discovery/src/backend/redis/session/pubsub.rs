//! The Pub/Sub connection: selects the channels and interprets the messages. It reads no lists.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use orana_wire::redis::escape_pattern;
use redis::Msg;

use super::RedisSession;
use crate::backend::redis::failure::RedisConnectionError;
use crate::backend::redis::subscription::PubSubCommand;

/// Maximum number of channels in one command.
const MAX_CHANNELS_PER_COMMAND: usize = 256;

impl RedisSession<'_> {
    /// Subscribes to exactly the channels of the watched keys: with one pattern if a watch needs all
    /// interfaces. Ends the watches whose channels the server refuses.
    pub(super) async fn update_channels(&mut self) -> Result<(), RedisConnectionError> {
        let settings = Arc::clone(&self.state.settings);
        let pattern = format!("{}*", escape_pattern(&settings.root));
        let rejection = |channel: &str, text: String| settings.command_error("cannot subscribe", channel, &text);
        if self.state.watch_list.watches_all_interfaces() && !self.all_channels {
            match self.pubsub.send(PubSubCommand::SubscribePattern(&pattern)).await? {
                Ok(()) => self.all_channels = true,
                Err(text) => self.state.watch_list.search_failed(&rejection(&pattern, text), true),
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
            if self.pubsub.send(PubSubCommand::Subscribe(batch)).await?.is_ok() {
                self.channels.extend(batch.iter().cloned());
                continue;
            }
            // The server rejects the command because of a single channel.
            for channel in batch {
                match self
                    .pubsub
                    .send(PubSubCommand::Subscribe(slice::from_ref(channel)))
                    .await?
                {
                    Ok(()) => drop(self.channels.insert(Arc::clone(channel))),
                    Err(text) => self.state.watch_list.key_rejected(channel, &rejection(channel, text)),
                }
            }
        }
        for batch in removed.chunks(MAX_CHANNELS_PER_COMMAND) {
            if let Err(text) = self.pubsub.send(PubSubCommand::Unsubscribe(batch)).await? {
                return Err(RedisConnectionError::new(text));
            }
        }
        self.channels.retain(|channel| wanted.contains(channel));
        if self.all_channels && !needs_all {
            if let Err(text) = self.pubsub.send(PubSubCommand::UnsubscribePattern(&pattern)).await? {
                return Err(RedisConnectionError::new(text));
            }
            self.all_channels = false;
        }
        Ok(())
    }

    /// The text of the message does not matter; the key is read again.
    pub(super) fn handle_message(&mut self, message: &Msg) {
        let channel = message.get_channel_name();
        if let Some(key) = self.state.watch_list.key_for_channel(channel.as_bytes()) {
            self.stale_keys.insert(key);
        }
    }
}
