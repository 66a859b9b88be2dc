//! The header of sixteen bytes in front of every body.

use std::fmt;

use bytes::{BufMut, BytesMut};

/// The first bytes of every frame.
pub const MAGIC: [u8; 2] = [0xda, 0xbb];

/// Size of a header.
pub const HEADER_BYTES: usize = 16;

const REQUEST: u8 = 0x80;
const TWO_WAY: u8 = 0x40;
const EVENT: u8 = 0x20;
const SERIALIZATION: u8 = 0x1f;

/// The serialization of a body, a number of five bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SerializationId(u8);

/// The status of a response. Unknown values are preserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ResponseStatus(pub u8);

/// Whether a frame is a request or a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrameDirection {
    /// A request. Both sides of a connection can send requests.
    Request {
        /// Whether the sender expects a response. If not, the receiver must not send one, not even an
        /// error.
        two_way: bool,
    },
    /// The response to the request with the same id.
    Response {
        /// The result of the request.
        status: ResponseStatus,
    },
}

/// The header of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameHeader {
    /// Request or response.
    pub direction: FrameDirection,
    /// Whether the frame is an event, such as a heartbeat, instead of a call.
    pub event: bool,
    /// The serialization of the body.
    pub serialization: SerializationId,
    /// Request id chosen by the sender. Both sides may use the same ids at the same time.
    pub id: i64,
    /// Length of the body.
    pub length: u32,
}

// ------------------------------------------------------------------------------------------------

impl SerializationId {
    /// Hessian 2, which every Dubbo version supports.
    pub const HESSIAN2: SerializationId = SerializationId(2);
    /// The binary format of fastjson2. Java 3.2 uses it by default for messages that are not responses
    /// to calls.
    pub const FASTJSON2: SerializationId = SerializationId(23);

    /// The number on the wire.
    pub fn id(self) -> u8 {
        self.0
    }
}

impl fmt::Display for SerializationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            SerializationId::HESSIAN2 => f.write_str("hessian2"),
            SerializationId::FASTJSON2 => f.write_str("fastjson2"),
            SerializationId(id) => write!(f, "serialization {id}"),
        }
    }
}

impl ResponseStatus {
    /// The call was performed. An exception of the service is a successful response as well.
    pub const OK: ResponseStatus = ResponseStatus(20);
    /// The result is too large.
    pub const SERIALIZATION_ERROR: ResponseStatus = ResponseStatus(25);
    /// Created by callers: no response in time, and the request was not sent.
    pub const CLIENT_TIMEOUT: ResponseStatus = ResponseStatus(30);
    /// Created by callers: no response in time.
    pub const SERVER_TIMEOUT: ResponseStatus = ResponseStatus(31);
    /// Created by callers: the connection was lost.
    pub const CHANNEL_INACTIVE: ResponseStatus = ResponseStatus(35);
    /// The request cannot be decoded, or the service or method does not exist.
    pub const BAD_REQUEST: ResponseStatus = ResponseStatus(40);
    /// The result cannot be encoded.
    pub const BAD_RESPONSE: ResponseStatus = ResponseStatus(50);
    /// Defined, but not sent by any Java version.
    pub const SERVICE_NOT_FOUND: ResponseStatus = ResponseStatus(60);
    /// The call failed outside the service: the service is not exported, or a filter rejected the call.
    pub const SERVICE_ERROR: ResponseStatus = ResponseStatus(70);
    /// The server failed while it handled the request.
    pub const SERVER_ERROR: ResponseStatus = ResponseStatus(80);
    /// Created by callers: the response cannot be decoded or is too large.
    pub const CLIENT_ERROR: ResponseStatus = ResponseStatus(90);
    /// No thread is available.
    pub const SERVER_THREADPOOL_EXHAUSTED: ResponseStatus = ResponseStatus(100);

    /// Whether the body is a result and not an error text.
    pub fn is_ok(self) -> bool {
        self == ResponseStatus::OK
    }

    /// Dubbo's name for the status.
    pub fn name(self) -> Option<&'static str> {
        Some(match self {
            ResponseStatus::OK => "OK",
            ResponseStatus::SERIALIZATION_ERROR => "SERIALIZATION_ERROR",
            ResponseStatus::CLIENT_TIMEOUT => "CLIENT_TIMEOUT",
            ResponseStatus::SERVER_TIMEOUT => "SERVER_TIMEOUT",
            ResponseStatus::CHANNEL_INACTIVE => "CHANNEL_INACTIVE",
            ResponseStatus::BAD_REQUEST => "BAD_REQUEST",
            ResponseStatus::BAD_RESPONSE => "BAD_RESPONSE",
            ResponseStatus::SERVICE_NOT_FOUND => "SERVICE_NOT_FOUND",
            ResponseStatus::SERVICE_ERROR => "SERVICE_ERROR",
            ResponseStatus::SERVER_ERROR => "SERVER_ERROR",
            ResponseStatus::CLIENT_ERROR => "CLIENT_ERROR",
            ResponseStatus::SERVER_THREADPOOL_EXHAUSTED => "SERVER_THREADPOOL_EXHAUSTED",
            _ => return None,
        })
    }
}

impl fmt::Display for ResponseStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => f.write_str(name),
            None => write!(f, "status {}", self.0),
        }
    }
}

impl FrameHeader {
    /// The header of a request in Hessian 2. The length is filled in later.
    pub fn request(id: i64, two_way: bool) -> Self {
        FrameHeader {
            direction: FrameDirection::Request { two_way },
            event: false,
            serialization: SerializationId::HESSIAN2,
            id,
            length: 0,
        }
    }

    /// The header of a response in Hessian 2. The length is filled in later.
    pub fn response(id: i64, status: ResponseStatus) -> Self {
        FrameHeader {
            direction: FrameDirection::Response { status },
            event: false,
            serialization: SerializationId::HESSIAN2,
            id,
            length: 0,
        }
    }

    /// Whether this is a request that must be answered.
    pub fn needs_response(&self) -> bool {
        self.direction == FrameDirection::Request { two_way: true }
    }

    /// Decodes a header whose magic bytes have been checked. A negative length is returned as the
    /// error.
    pub(super) fn read(bytes: &[u8; HEADER_BYTES]) -> Result<FrameHeader, i32> {
        let [_, _, flags, status, rest @ ..] = *bytes;
        let [i7, i6, i5, i4, i3, i2, i1, i0, l3, l2, l1, l0] = rest;
        let length = i32::from_be_bytes([l3, l2, l1, l0]);
        let direction = if flags & REQUEST != 0 {
            FrameDirection::Request {
                two_way: flags & TWO_WAY != 0,
            }
        } else {
            FrameDirection::Response {
                status: ResponseStatus(status),
            }
        };
        Ok(FrameHeader {
            direction,
            event: flags & EVENT != 0,
            serialization: SerializationId(flags & SERIALIZATION),
            id: i64::from_be_bytes([i7, i6, i5, i4, i3, i2, i1, i0]),
            length: u32::try_from(length).map_err(|_| length)?,
        })
    }

    /// Appends the header.
    pub fn write(&self, out: &mut BytesMut) {
        let (mut flags, status) = match self.direction {
            FrameDirection::Request { two_way } => (REQUEST | if two_way { TWO_WAY } else { 0 }, 0),
            FrameDirection::Response { status } => (0, status.0),
        };
        flags |= if self.event { EVENT } else { 0 };
        out.put_slice(&MAGIC);
        out.put_u8(flags | self.serialization.0);
        out.put_u8(status);
        out.put_i64(self.id);
        out.put_u32(self.length);
    }
}
