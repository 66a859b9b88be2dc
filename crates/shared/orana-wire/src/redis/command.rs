//! Encodes a command as an array of bulk strings. The meaning of the commands is in `orana-discovery`.

use std::fmt;

use bytes::{BufMut, BytesMut};

/// A command and its arguments.
#[derive(Clone, PartialEq, Eq)]
pub struct RedisCommand {
    name: &'static str,
    arguments: Vec<Box<[u8]>>,
}

impl RedisCommand {
    /// A command without arguments.
    pub fn new(name: &'static str) -> RedisCommand {
        RedisCommand {
            name,
            arguments: Vec::new(),
        }
    }

    /// Adds an argument.
    pub fn with(mut self, argument: impl AsRef<[u8]>) -> RedisCommand {
        self.arguments.push(argument.as_ref().into());
        self
    }

    /// Adds several arguments.
    pub fn with_all<A: AsRef<[u8]>>(mut self, arguments: impl IntoIterator<Item = A>) -> RedisCommand {
        self.arguments
            .extend(arguments.into_iter().map(|argument| argument.as_ref().into()));
        self
    }

    /// The name of the command. It never contains an argument, so it can be logged.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Appends the encoded command to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        put_header(out, b'*', 1 + self.arguments.len());
        put_bulk_string(out, self.name.as_bytes());
        self.arguments
            .iter()
            .for_each(|argument| put_bulk_string(out, argument));
    }
}

/// Omits the arguments, since one of them may be a password.
impl fmt::Debug for RedisCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with {} arguments", self.name, self.arguments.len())
    }
}

fn put_bulk_string(out: &mut BytesMut, text: &[u8]) {
    put_header(out, b'$', text.len());
    out.put_slice(text);
    out.put_slice(b"\r\n");
}

fn put_header(out: &mut BytesMut, kind: u8, length: usize) {
    out.put_u8(kind);
    out.put_slice(length.to_string().as_bytes());
    out.put_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_encoded_as_an_array_of_bulk_strings() {
        let mut out = BytesMut::new();
        RedisCommand::new("HSET")
            .with("/dubbo/a/providers")
            .with_all([&b"x\r\ny"[..], b""])
            .encode(&mut out);
        assert_eq!(
            &out[..],
            b"*4\r\n$4\r\nHSET\r\n$18\r\n/dubbo/a/providers\r\n$4\r\nx\r\ny\r\n$0\r\n\r\n"
        );
    }

    #[test]
    fn arguments_are_not_shown_in_debug_output() {
        assert_eq!(
            format!("{:?}", RedisCommand::new("AUTH").with("ann").with("secret")),
            "AUTH with 2 arguments"
        );
    }
}
