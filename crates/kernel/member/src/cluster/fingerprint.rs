//! Tells a member that cannot reach the others whether it may be the cause itself.
//!
//! A rolling update stops at the first member that does not become ready. So a member that has changed since it last had
//! quorum waits for the others, while an unchanged one serves reads without them: it may be the last survivor.

use serde::{Deserialize, Serialize};

/// Hashes of the things that an update can change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberFingerprint {
    /// Of the binary. It is equal on all hosts that run the same build.
    pub build: u64,
    /// Of the effective settings.
    pub settings: u64,
    /// Of the certificates and keys.
    pub certificates: u64,
}

impl MemberFingerprint {
    /// The reason to wait for quorum, for the operator; `None` if this member last had quorum with this fingerprint.
    pub(crate) fn describe_change(self, last: Option<MemberFingerprint>) -> Option<String> {
        let change = match last {
            None => "this member has never had quorum",
            Some(last) if last.build != self.build => "the binary has changed since this member last had quorum",
            Some(last) if last.settings != self.settings => {
                "the settings have changed since this member last had quorum"
            }
            Some(last) if last.certificates != self.certificates => {
                "the certificates have changed since this member last had quorum"
            }
            Some(_) => return None,
        };
        Some(format!(
            "{change}, so it stays unready until it reaches a quorum; to serve without one, set `start-without-quorum`"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_change_is_named() {
        let same = MemberFingerprint::default();
        for (last, expected) in [
            (None, "never"),
            (Some(MemberFingerprint { build: 1, ..same }), "binary"),
            (Some(MemberFingerprint { settings: 1, ..same }), "settings"),
            (
                Some(MemberFingerprint {
                    certificates: 1,
                    ..same
                }),
                "certificates",
            ),
        ] {
            assert!(same.describe_change(last).is_some_and(|text| text.contains(expected)));
        }
        assert_eq!(same.describe_change(Some(same)), None);
    }
}
