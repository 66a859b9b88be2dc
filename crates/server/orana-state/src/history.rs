//! Earlier versions of rules and configurations. They are recorded where writes are applied, so they include
//! the writes of all protocols.

use crate::change::{ChangeKind, TreeChange};
use crate::id::Zxid;
use crate::node::NodeOwner;
use crate::state::State;

/// The area of the system part with the configurations of other namespaces than `public`: `NAMESPACE`,
/// `GROUP`, `KEY`. Each record is a JSON object with the field `content`.
pub const CONFIG_AREA: &str = "nacos-configs";
/// The beginning of the paths in [`CONFIG_AREA`].
pub const CONFIG_AREA_PATH: &str = "\0/nacos-configs/";

const AREA: &str = "history";
/// Limits for one text. The two newest versions stay in any case, so that the last change can be undone.
const MAX_VERSIONS: usize = 100;
const MAX_BYTES: usize = 8 << 20;
const RETENTION_MS: i64 = 90 * 86_400_000;

/// One version of a text.
#[derive(Clone, Copy, Debug)]
pub struct TextVersion<'s> {
    /// Counts the versions of this text from 1. The content from before the first recorded change has 0.
    pub number: u64,
    /// The command that has written it.
    pub zxid: Zxid,
    /// Milliseconds since 1970.
    pub at: i64,
    /// Empty if the text was deleted.
    pub data: &'s [u8],
}

/// Whether the path is `/dubbo/config/…`, or a configuration of another namespace.
fn is_text(path: &str) -> bool {
    path.starts_with("/dubbo/config/")
        || path
            .strip_prefix(CONFIG_AREA_PATH)
            .is_some_and(|rest| !rest.starts_with("public/"))
}

impl State {
    /// The versions of the text at `path`, the newest one first.
    pub fn versions(&self, path: &str) -> impl Iterator<Item = TextVersion<'_>> + use<'_> {
        self.newest_records(&[AREA, path]).map(|record| TextVersion {
            number: record.name.parse().unwrap_or_default(),
            zxid: record.created,
            at: record.changed_at,
            data: record.data,
        })
    }

    /// Whether a version of the text had an access list. The node itself may be gone.
    pub fn has_protected_versions(&self, path: &str) -> bool {
        self.system_node(&[AREA, path])
            .is_some_and(|versions| self.tree.node(versions).aversion != 0)
    }

    pub(crate) fn stored_text(&self, path: &str) -> &[u8] {
        let slot = match path.strip_prefix("\0/") {
            Some(names) => self.system_node(&names.split('/').collect::<Vec<_>>()),
            None => self.tree.find(path),
        };
        slot.and_then(|slot| self.tree.node(slot).data()).unwrap_or_default()
    }

    /// Returns whether the change has made a new version of a text.
    pub(crate) fn record_version(&mut self, change: &TreeChange) -> bool {
        if !is_text(&change.path) {
            return false;
        }
        let text = self.stored_text(&change.path).to_vec();
        let newest = self.versions(&change.path).next();
        let before = match (newest, change.kind) {
            (Some(newest), _) => newest.data,
            (None, ChangeKind::Created) => &[],
            (None, _) => change.data(),
        };
        if before == text {
            return false;
        }
        let (number, is_unrecorded) = (
            newest.map_or(1, |newest| newest.number + 1),
            newest.is_none() && !before.is_empty(),
        );
        let versions = self.create_system_node(&[AREA, &change.path]);
        self.tree.node_mut(versions).aversion |= i32::from(change.acl.is_some());
        for (number, data) in is_unrecorded
            .then_some((0, change.data()))
            .into_iter()
            .chain([(number, &text[..])])
        {
            self.insert_system_node(
                versions,
                &number.to_string(),
                data,
                NodeOwner::Persistent,
                &mut Vec::new(),
            );
        }
        let mut bytes = 0;
        let excess = self.versions(&change.path).enumerate().find(|(position, version)| {
            bytes += version.data.len();
            *position >= 2 && (*position >= MAX_VERSIONS || bytes > MAX_BYTES || self.at - version.at > RETENTION_MS)
        });
        let kept = excess.map_or(usize::MAX, |(position, _)| position);
        while self.tree.node(versions).children as usize > kept {
            self.forget_system_node(self.tree.node(versions).first_child);
        }
        true
    }

    /// Removes the versions that were written up to the command `through`. The last change of a text that
    /// exists can still be undone.
    pub(crate) fn forget_versions(&mut self, path: &str, through: Zxid) {
        let Some(versions) = self.system_node(&[AREA, path]) else {
            return;
        };
        let kept = if self.stored_text(path).is_empty() { 0 } else { 2 };
        while let Some(oldest) = self.tree.node(versions).first_child.some()
            && self.tree.node(oldest).czxid <= through
            && self.tree.node(versions).children > kept
        {
            self.forget_system_node(oldest);
        }
        self.forget_system_node(versions);
    }
}
