//! The metadata of a node, in wire order.

use super::record::record;

record! {
    /// Versions, times and sizes of a node.
    #[derive(Default, Hash)]
    pub struct Stat {
        /// Transaction that created the node.
        pub czxid: i64,
        /// Transaction that last wrote the data.
        pub mzxid: i64,
        /// Creation time in milliseconds since 1970.
        pub ctime: i64,
        /// Time of the last write to the data, in milliseconds since 1970.
        pub mtime: i64,
        /// Number of writes to the data since creation.
        pub version: i32,
        /// Number of created and deleted children.
        pub cversion: i32,
        /// Number of changes of the ACL.
        pub aversion: i32,
        /// The owning session, or 0 for a node that is not ephemeral.
        pub ephemeral_owner: i64,
        /// Length of the data in bytes; 0 if empty or null.
        pub data_length: i32,
        /// Number of children.
        pub num_children: i32,
        /// Transaction that last created or deleted a child.
        pub pzxid: i64,
    }
}

impl Stat {
    /// Size on the wire.
    pub const LEN: usize = 68;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zookeeper::record::Record;

    #[test]
    fn the_size_is_the_sum_of_the_fields() {
        assert_eq!(Stat::MIN_LEN, Stat::LEN);
    }
}
