//! The operations and their codes.

use super::code_table::code_table;

code_table! {
    /// An operation of the protocol, including those that only servers use among themselves.
    pub enum OpCode {
        /// Create a node; the reply is its path.
        Create = 1 "create",
        /// Delete a node.
        Delete = 2 "delete",
        /// Return the stat of a node, if it exists.
        Exists = 3 "exists",
        /// Return data and stat.
        GetData = 4 "getData",
        /// Write data.
        SetData = 5 "setData",
        /// Return ACL and stat.
        GetAcl = 6 "getACL",
        /// Set the ACL.
        SetAcl = 7 "setACL",
        /// List the names of the children.
        GetChildren = 8 "getChildren",
        /// Wait until the server has applied everything that was committed before.
        Sync = 9 "sync",
        /// Keep the session alive.
        Ping = 11 "ping",
        /// List the names of the children and return the stat.
        GetChildren2 = 12 "getChildren2",
        /// Compare a version; only valid inside a multi.
        Check = 13 "check",
        /// Several writes in one transaction.
        Multi = 14 "multi",
        /// Create a node; the reply is its path and stat.
        Create2 = 15 "create2",
        /// Change the members of the ensemble.
        Reconfig = 16 "reconfig",
        /// Check whether this connection has a watch.
        CheckWatches = 17 "checkWatches",
        /// Remove watches of this connection.
        RemoveWatches = 18 "removeWatches",
        /// Create a node that the server deletes after its last child is deleted.
        CreateContainer = 19 "createContainer",
        /// Used by servers to delete an empty container or an expired TTL node. Not for clients.
        DeleteContainer = 20 "deleteContainer",
        /// Create a node that the server deletes if it is not modified for a given time.
        CreateTtl = 21 "createTTL",
        /// Several reads.
        MultiRead = 22 "multiRead",
        /// Add an identity to the connection.
        Auth = 100 "auth",
        /// Restore watches after a reconnect.
        SetWatches = 101 "setWatches",
        /// A step of a SASL exchange.
        Sasl = 102 "sasl",
        /// List the paths of the ephemeral nodes of this session.
        GetEphemerals = 103 "getEphemerals",
        /// Count all descendants.
        GetAllChildrenNumber = 104 "getAllChildrenNumber",
        /// Like setWatches, with persistent watches as well.
        SetWatches2 = 105 "setWatches2",
        /// Add a persistent watch.
        AddWatch = 106 "addWatch",
        /// List the identities of the connection.
        WhoAmI = 107 "whoAmI",
        /// Used by servers to replicate a new session. Not for clients.
        CreateSession = -10 "createSession",
        /// Close the session and delete its ephemeral nodes.
        CloseSession = -11 "closeSession",
    }
}

/// The number is not the code of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown operation {0}")]
pub struct UnknownOp(pub i32);

impl TryFrom<i32> for OpCode {
    type Error = UnknownOp;

    #[inline]
    fn try_from(number: i32) -> Result<Self, UnknownOp> {
        OpCode::from_i32(number).ok_or(UnknownOp(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_leads_back_to_its_operation() {
        for op in OpCode::ALL {
            assert_eq!(OpCode::try_from(op.as_i32()), Ok(*op));
        }
        for number in [0, 10, 99, 108, -1, -9, i32::MIN, i32::MAX] {
            assert_eq!(OpCode::try_from(number), Err(UnknownOp(number)));
        }
    }
}
