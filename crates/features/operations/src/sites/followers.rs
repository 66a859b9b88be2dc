//! The sites that follow this one. A link goes one way, so this site knows them only from their requests.

mod contacts;
mod record;

pub(crate) use contacts::{FollowerContacts, FollowersQuery, evaluate};
pub(crate) use record::FollowerRecord;
