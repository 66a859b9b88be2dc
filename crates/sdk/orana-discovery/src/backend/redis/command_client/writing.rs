//! Registers, unregisters and renews entries.

use std::sync::Arc;

use orana_core::ServiceUrl;
use redis::{Cmd, Value, cmd};

use super::{MAX_BATCH_COMMANDS, RedisCommandClient, read_fields};
use crate::backend::redis::clock::millis;
use crate::backend::redis::failure::{RedisConnectionError, error_text, is_unusable_server};
use crate::backend::redis::registrations::{RedisRegistrations, RenewalAction, RenewalPlan};
use crate::backend::redis::settings::RedisSettings;
use crate::error::RegistryError;

/// A registration or unregistration.
#[derive(Clone, Debug)]
pub(in crate::backend::redis) struct RedisChange {
    /// The key of the category hash.
    pub(in crate::backend::redis) key: Arc<str>,
    /// The text of the URL.
    pub(in crate::backend::redis) field: Arc<str>,
    pub(in crate::backend::redis) kind: RedisChangeKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::backend::redis) enum RedisChangeKind {
    /// Register the URL. A dynamic URL is renewed from then on.
    Register { dynamic: bool },
    /// Unregister the URL, even if another process registered it.
    Unregister,
}

impl RedisChange {
    /// Registers a URL.
    ///
    /// # Errors
    /// The URL has no interface or an unknown category.
    pub(in crate::backend::redis) fn register(
        settings: &RedisSettings,
        url: &ServiceUrl,
    ) -> Result<RedisChange, RegistryError> {
        let dynamic = url.flag_or("dynamic", true);
        RedisChange::new(settings, url, RedisChangeKind::Register { dynamic })
    }

    /// Unregisters a URL.
    ///
    /// # Errors
    /// The URL has no interface or an unknown category.
    pub(in crate::backend::redis) fn unregister(
        settings: &RedisSettings,
        url: &ServiceUrl,
    ) -> Result<RedisChange, RegistryError> {
        RedisChange::new(settings, url, RedisChangeKind::Unregister)
    }

    fn new(settings: &RedisSettings, url: &ServiceUrl, kind: RedisChangeKind) -> Result<RedisChange, RegistryError> {
        Ok(RedisChange {
            key: settings.key_for_url(url)?,
            field: url.full_text().into(),
            kind,
        })
    }

    fn commands(&self, expiry: i64) -> [Cmd; 2] {
        let (key, field) = (&*self.key, &*self.field);
        let (change, message) = match self.kind {
            RedisChangeKind::Register { .. } => (cmd("HSET").arg(key).arg(field).arg(expiry).take(), "register"),
            RedisChangeKind::Unregister => (cmd("HDEL").arg(key).arg(field).take(), "unregister"),
        };
        // Publish the message even if the command changes nothing: an earlier attempt may have failed
        // between the two commands.
        [change, cmd("PUBLISH").arg(key).arg(message).take()]
    }

    fn error_context(&self) -> &'static str {
        match self.kind {
            RedisChangeKind::Register { .. } => "cannot register",
            RedisChangeKind::Unregister => "cannot unregister",
        }
    }
}

impl RedisCommandClient {
    /// Writes changes in order and updates `registrations`. Returns the result of each.
    pub(in crate::backend::redis) async fn apply_changes(
        &mut self,
        changes: &[RedisChange],
        registrations: &mut RedisRegistrations,
    ) -> Result<Vec<Result<(), RegistryError>>, RedisConnectionError> {
        let mut results = Vec::with_capacity(changes.len());
        for batch in changes.chunks(MAX_BATCH_COMMANDS) {
            let expiry = self.new_expiry(registrations);
            for change in batch {
                if change.kind == RedisChangeKind::Unregister {
                    // The entry must not be renewed any more, even if no reply arrives.
                    registrations.remove(&change.key, &change.field);
                }
            }
            let commands: Vec<_> = batch.iter().flat_map(|change| change.commands(expiry)).collect();
            let replies = self.execute(&commands).await?;
            for (change, replies) in batch.iter().zip(replies.chunks(2)) {
                let rejected = replies.iter().find_map(error_text);
                if let Some(text) = rejected.as_ref().filter(|text| is_unusable_server(text)) {
                    return Err(RedisConnectionError::new(text.as_str()));
                }
                // In order, so that a URL that is registered and unregistered in one batch is not
                // renewed.
                match change.kind {
                    RedisChangeKind::Unregister => registrations.remove(&change.key, &change.field),
                    RedisChangeKind::Register { dynamic: true }
                        if !matches!(replies.first(), Some(Value::ServerError(_))) =>
                    {
                        registrations.record_expiry(&change.key, &change.field, expiry);
                    }
                    RedisChangeKind::Register { .. } => {}
                }
                results.push(match rejected {
                    None => Ok(()),
                    Some(text) => Err(self.settings.command_error(change.error_context(), &change.key, &text)),
                });
            }
        }
        Ok(results)
    }

    /// Renews our registrations and returns the state in which they were found. With `all_or_nothing`,
    /// nothing is written if all of them are missing: the epoch has ended, and the client registers
    /// everything again.
    pub(in crate::backend::redis) async fn renew(
        &mut self,
        registrations: &mut RedisRegistrations,
        all_or_nothing: bool,
    ) -> Result<RenewalPlan, RedisConnectionError> {
        let plan = self.plan_renewal(registrations).await?;
        if all_or_nothing && plan.lost_everything() {
            return Ok(plan);
        }
        let mut missing: Vec<Arc<str>> = Vec::new();
        for batch in plan.entries.chunks(MAX_BATCH_COMMANDS) {
            let expiry = self.new_expiry(registrations);
            let mut commands = Vec::with_capacity(batch.len());
            for (key, field) in batch {
                registrations.record_expiry(key, field, expiry);
                commands.push(cmd("HSET").arg(&**key).arg(&**field).arg(expiry).take());
            }
            let replies = self.execute(&commands).await?;
            for ((key, _), reply) in batch.iter().zip(replies) {
                match error_text(&reply) {
                    None if reply == Value::Int(1) && !missing.contains(key) => missing.push(Arc::clone(key)),
                    Some(text) if is_unusable_server(&text) => {
                        return Err(RedisConnectionError::new(text));
                    }
                    Some(text) => {
                        tracing::warn!(registry = &*self.settings.address, key = &**key, text, "cannot renew");
                    }
                    _ => {}
                }
            }
        }
        let messages: Vec<_> = missing
            .iter()
            .map(|key| cmd("PUBLISH").arg(&**key).arg("register").take())
            .collect();
        for batch in messages.chunks(MAX_BATCH_COMMANDS) {
            self.execute(batch).await?;
        }
        Ok(plan)
    }

    /// Compares our registrations with the server.
    async fn plan_renewal(&mut self, registrations: &RedisRegistrations) -> Result<RenewalPlan, RedisConnectionError> {
        let mut plan = RenewalPlan::default();
        let keys = registrations.entries();
        let mut reads: Vec<(&Arc<str>, &[Arc<str>])> = Vec::new();
        for (key, fields) in &keys {
            reads.extend(fields.chunks(MAX_BATCH_COMMANDS).map(|fields| (key, fields)));
        }
        if reads.is_empty() {
            self.ping().await?;
        }
        for batch in reads.chunks(MAX_BATCH_COMMANDS) {
            let command = |(key, fields): &(&Arc<str>, &[Arc<str>])| read_fields(key, fields);
            let (now, replies) = self.execute_with_time(batch.iter().map(command).collect()).await?;
            let next = now + millis(self.settings.renewal_interval());
            for ((key, fields), reply) in batch.iter().zip(replies) {
                let values = match reply {
                    Value::Array(values) => values,
                    other => {
                        // Another program uses this key for something else.
                        tracing::warn!(
                            registry = &*self.settings.address,
                            key = &***key,
                            ?other,
                            "cannot renew"
                        );
                        fields
                            .iter()
                            .for_each(|field| plan.add(key, field, RenewalAction::Skip));
                        continue;
                    }
                };
                for (field, value) in fields.iter().zip(values) {
                    let current = match &value {
                        Value::BulkString(value) => Some(&**value),
                        Value::Nil => None,
                        _ => Some(&b""[..]),
                    };
                    plan.add(key, field, registrations.renewal_action(key, field, current, now, next));
                }
            }
        }
        Ok(plan)
    }
}
