//! The handshake: the first frame in each direction. These two frames have no header.

use bytes::BytesMut;

use super::frame::{finish_frame, start_frame};
use super::record::{NullableBytes, Record, RecordReader, WireError, put_buffer, record};

/// Length of a session password. Clients rely on exactly this length.
pub const PASSWORD_BYTES: usize = 16;

record! {
    /// The first frame of a client.
    pub struct ConnectRequest<'a> {
        /// Always 0; servers ignore it.
        pub protocol_version: i32,
        /// The last transaction that the client has seen. A server that has not applied it must reject the
        /// client.
        pub last_zxid_seen: i64,
        /// The requested session timeout.
        pub timeout_ms: i32,
        /// The session to resume, or 0 for a new one.
        pub session_id: i64,
        /// Password of the session to resume. Ignored for a new session, where it may be null or empty.
        pub password: NullableBytes<'a>,
        /// Whether the client accepts a read-only server. `None`: the byte is absent, so the response omits
        /// it as well.
        pub read_only: Option<bool>,
    }
}

impl<'a> ConnectRequest<'a> {
    /// Decodes a frame body. Trailing bytes are ignored.
    pub fn decode(body: &'a [u8]) -> Result<Self, WireError> {
        RecordReader::new(body).read()
    }

    /// Appends the whole frame.
    pub fn encode(&self, out: &mut BytesMut) {
        let frame = start_frame(out);
        self.write(out);
        finish_frame(out, frame);
    }
}

/// The server's response to a [`ConnectRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectResponse {
    /// The granted timeout, or 0 if the server rejects the session.
    pub timeout_ms: i32,
    /// The session id, or 0 if the server rejects the session.
    pub session_id: i64,
    /// Required to resume the session.
    pub password: [u8; PASSWORD_BYTES],
    /// Present if and only if the request contained it.
    pub read_only: Option<bool>,
}

impl ConnectResponse {
    /// The response to an unknown or expired session, or to a wrong password: all fields are zero.
    /// `read_only` is `None` if the request had no such byte.
    pub fn rejected(read_only: Option<bool>) -> Self {
        ConnectResponse {
            timeout_ms: 0,
            session_id: 0,
            password: [0; PASSWORD_BYTES],
            read_only,
        }
    }

    /// Whether the server rejected the session. Clients check either field, so servers set both to zero.
    pub fn is_rejected(&self) -> bool {
        self.timeout_ms <= 0 || self.session_id == 0
    }

    /// Decodes a frame body.
    ///
    /// # Errors
    /// If the version is not 0 or the password does not have [`PASSWORD_BYTES`] bytes.
    pub fn decode(body: &[u8]) -> Result<Self, WireError> {
        let mut reader = RecordReader::new(body);
        let version = reader.read::<i32>()?;
        if version != 0 {
            return Err(WireError::Value(version));
        }
        let (timeout_ms, session_id) = (reader.read()?, reader.read()?);
        let password = reader.read::<NullableBytes<'_>>()?.ok_or(WireError::Null)?;
        let length = i32::try_from(password.len()).unwrap_or(i32::MAX);
        let password = password.try_into().map_err(|_| WireError::Length(length))?;
        Ok(ConnectResponse {
            timeout_ms,
            session_id,
            password,
            read_only: reader.read()?,
        })
    }

    /// Appends the whole frame.
    pub fn encode(&self, out: &mut BytesMut) {
        let frame = start_frame(out);
        0i32.write(out);
        self.timeout_ms.write(out);
        self.session_id.write(out);
        put_buffer(out, Some(&self.password));
        self.read_only.write(out);
        finish_frame(out, frame);
    }
}
