//! The error codes of the protocol, including codes that never appear on the wire.

use super::code_table::code_table;

code_table! {
    /// A result code. Clients fail on unknown codes, so a server must not send any other.
    pub enum ErrorCode {
        /// No error.
        Ok = 0 "OK",
        /// Marks the range of system errors; never sent.
        SystemError = -1 "SYSTEMERROR",
        /// In a failed multi: the operation follows the failed one and was not executed.
        RuntimeInconsistency = -2 "RUNTIMEINCONSISTENCY",
        /// Never sent.
        DataInconsistency = -3 "DATAINCONSISTENCY",
        /// Created by clients: the connection broke and the outcome is unknown.
        ConnectionLoss = -4 "CONNECTIONLOSS",
        /// The request could not be decoded.
        MarshallingError = -5 "MARSHALLINGERROR",
        /// The server does not support the operation.
        Unimplemented = -6 "UNIMPLEMENTED",
        /// Created by clients: no reply in time.
        OperationTimeout = -7 "OPERATIONTIMEOUT",
        /// The path, the flags or another argument is invalid.
        BadArguments = -8 "BADARGUMENTS",
        /// Used inside servers; never sent.
        UnknownSession = -12 "UNKNOWNSESSION",
        /// Reconfig: no quorum of the new members is up to date.
        NewConfigNoQuorum = -13 "NEWCONFIGNOQUORUM",
        /// Reconfig: another reconfiguration is in progress.
        ReconfigInProgress = -14 "RECONFIGINPROGRESS",
        /// Marks the range of API errors; never sent.
        ApiError = -100 "APIERROR",
        /// The node or its parent does not exist.
        NoNode = -101 "NONODE",
        /// None of the connection's identities has the permission.
        NoAuth = -102 "NOAUTH",
        /// The node has another version than expected.
        BadVersion = -103 "BADVERSION",
        /// The parent is ephemeral.
        NoChildrenForEphemerals = -108 "NOCHILDRENFOREPHEMERALS",
        /// The node exists already.
        NodeExists = -110 "NODEEXISTS",
        /// The node has children.
        NotEmpty = -111 "NOTEMPTY",
        /// The session has expired.
        SessionExpired = -112 "SESSIONEXPIRED",
        /// Created by clients.
        InvalidCallback = -113 "INVALIDCALLBACK",
        /// The ACL is empty or contains an invalid scheme or id.
        InvalidAcl = -114 "INVALIDACL",
        /// The scheme is unknown or the credentials are invalid.
        AuthFailed = -115 "AUTHFAILED",
        /// Another member serves the session. Servers close the connection instead of sending this code.
        SessionMoved = -118 "SESSIONMOVED",
        /// A write reached a read-only server.
        NotReadOnly = -119 "NOTREADONLY",
        /// A local session cannot own ephemeral nodes.
        EphemeralOnLocalSession = -120 "EPHEMERALONLOCALSESSION",
        /// There is no such watch to remove.
        NoWatcher = -121 "NOWATCHER",
        /// Created by clients.
        RequestTimeout = -122 "REQUESTTIMEOUT",
        /// Reconfig is disabled.
        ReconfigDisabled = -123 "RECONFIGDISABLED",
        /// The server requires SASL authentication first.
        SessionClosedRequireSaslAuth = -124 "SESSIONCLOSEDREQUIRESASLAUTH",
        /// The quota of the subtree is exceeded.
        QuotaExceeded = -125 "QUOTAEXCEEDED",
        /// Rejected because the server is overloaded.
        ThrottledOp = -127 "THROTTLEDOP",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_leads_back_to_its_code() {
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::from_i32(code.as_i32()), Some(*code));
        }
        for number in [1, -9, -126, -128, i32::MIN] {
            assert_eq!(ErrorCode::from_i32(number), None);
        }
    }
}
