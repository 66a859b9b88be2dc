//! The public keys of age for which backups are encrypted.

use std::io;

use age::{Encryptor, Recipient, pq, x25519};

/// Parses an X25519 key or a post-quantum one. `None` for any other text.
#[allow(deprecated, reason = "the `age` of current distributions makes only X25519 keys")]
pub fn parse_recipient(key: &str) -> Option<Box<dyn Recipient>> {
    if let Ok(recipient) = key.parse::<x25519::Recipient>() {
        return Some(Box::new(recipient));
    }
    Some(Box::new(key.parse::<pq::Recipient>().ok()?))
}

/// Parses the setting, so that a wrong key stops the start and not the first backup. The error describes the
/// accepted values.
pub fn parse_recipients(text: &str) -> Result<Vec<String>, String> {
    let keys = text.split(',').map(str::trim).filter(|key| !key.is_empty());
    let keys: Vec<String> = keys.map(str::to_owned).collect();
    if !keys.is_empty() && encryptor(&keys).is_err() {
        return Err("age public keys of one type, as `age-keygen -y KEY_FILE` prints them (`age1…`)".to_owned());
    }
    Ok(keys)
}

pub(crate) fn encryptor(keys: &[String]) -> io::Result<Encryptor> {
    let recipients: Option<Vec<_>> = keys.iter().map(|key| parse_recipient(key)).collect();
    let recipients = recipients.ok_or_else(|| io::Error::other("a recipient is not an age public key"))?;
    let encryptor = Encryptor::with_recipients(recipients.iter().map(|one| &**one));
    encryptor.map_err(|error| io::Error::other(error.to_string()))
}
