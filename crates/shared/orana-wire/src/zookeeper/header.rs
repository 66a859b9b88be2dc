//! Request and reply headers, and the request ids with a special meaning.

use super::record::record;

/// Xid of a watch event.
pub const NOTIFICATION_XID: i32 = -1;
/// Xid of every ping reply, whatever the xid of the ping.
pub const PING_XID: i32 = -2;

record! {
    /// Header of each request.
    pub struct RequestHeader {
        /// Request id chosen by the client; the reply repeats it.
        pub xid: i32,
        /// The operation, a known [`OpCode`](super::OpCode) or any other number.
        pub op: i32,
    }
}

record! {
    /// Header of each reply and each watch event.
    pub struct ReplyHeader {
        /// The xid of the request, or one of the constants of this module.
        pub xid: i32,
        /// The last transaction that the server had applied.
        pub zxid: i64,
        /// 0 or an [`ErrorCode`](super::ErrorCode). A reply with an error has no body, except for a
        /// multi.
        pub err: i32,
    }
}
