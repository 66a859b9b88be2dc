//! Rolling upgrades: a new format of log entries is used only when all members can read it. Until then, each
//! member can return to its previous version.

use super::ClusterMember;
use crate::peer::ConnectionPurpose;

impl ClusterMember {
    /// The format that the cluster can use from now on, if it is newer than the present one. `None` if a
    /// member is not connected, because it could have an older version when it returns.
    pub(crate) fn next_log_format(&self) -> Option<u32> {
        let used = self.replica.state.read().log_format();
        self.links.set_used_log_format(used);
        let mut newest = self.links.hello().log_format;
        if newest <= used {
            return None;
        }
        for (member, _) in self.raft.members() {
            if member.member != self.member {
                let link = self.links.connected(member.member, ConnectionPurpose::Control).ok()?;
                newest = newest.min(link.peer().log_format);
            }
        }
        (newest > used).then_some(newest)
    }
}
