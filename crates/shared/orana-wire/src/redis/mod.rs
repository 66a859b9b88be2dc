//! The Redis protocol (RESP 2), as far as a client needs it, and the data that Dubbo stores in Redis.

mod command;
mod registry;
mod reply;

pub use command::RedisCommand;
pub use registry::{EntryError, EntryExpiry, RegistryEntry, category_key, escape_pattern, parse_category_key};
pub use reply::{RedisReply, ReplyDecodeError, ReplyDecoder, ReplyLimits};
