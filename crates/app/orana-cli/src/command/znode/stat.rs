//! The metadata of a node: times, versions and sizes.

use orana_api::tree::NodeStat;
use orana_wire::zookeeper;
use serde::Serialize;

use crate::terminal::table_cell::utc;

/// The owner of a node that is not ephemeral.
const NO_OWNER: &str = "0x0";

/// The stat for JSON, with ZooKeeper's field names. Zxids and session ids are hexadecimal text, as
/// everywhere in ZooKeeper, because many JSON parsers round such large numbers.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StatDocument {
    czxid: String,
    ctime: i64,
    mzxid: String,
    mtime: i64,
    pzxid: String,
    cversion: i32,
    version: i32,
    aversion: i32,
    ephemeral_owner: String,
    data_length: i32,
    num_children: i32,
}

impl StatDocument {
    pub(super) fn rows(&self) -> [[String; 2]; 11] {
        let row = |name: &str, value: String| [name.to_owned(), value];
        [
            row("created", utc(self.ctime)),
            row("modified", utc(self.mtime)),
            row("data bytes", self.data_length.to_string()),
            row("children", self.num_children.to_string()),
            row(
                "ephemeral owner",
                if self.ephemeral_owner == NO_OWNER {
                    "-".to_owned()
                } else {
                    self.ephemeral_owner.clone()
                },
            ),
            row("data version", self.version.to_string()),
            row("children version", self.cversion.to_string()),
            row("acl version", self.aversion.to_string()),
            row("created zxid", self.czxid.clone()),
            row("modified zxid", self.mzxid.clone()),
            row("children zxid", self.pzxid.clone()),
        ]
    }
}

impl From<&zookeeper::Stat> for StatDocument {
    fn from(stat: &zookeeper::Stat) -> StatDocument {
        StatDocument {
            czxid: format!("{:#x}", stat.czxid),
            ctime: stat.ctime,
            mzxid: format!("{:#x}", stat.mzxid),
            mtime: stat.mtime,
            pzxid: format!("{:#x}", stat.pzxid),
            cversion: stat.cversion,
            version: stat.version,
            aversion: stat.aversion,
            ephemeral_owner: format!("{:#x}", stat.ephemeral_owner),
            data_length: stat.data_length,
            num_children: stat.num_children,
        }
    }
}

impl From<&NodeStat> for StatDocument {
    fn from(stat: &NodeStat) -> StatDocument {
        StatDocument {
            czxid: stat.czxid.clone(),
            ctime: stat.ctime.as_millis(),
            mzxid: stat.mzxid.clone(),
            mtime: stat.mtime.as_millis(),
            pzxid: stat.pzxid.clone(),
            cversion: stat.cversion,
            version: stat.version,
            aversion: stat.aversion,
            ephemeral_owner: stat.ephemeral_owner.clone().unwrap_or_else(|| NO_OWNER.to_owned()),
            data_length: i32::try_from(stat.data_length).unwrap_or(i32::MAX),
            num_children: i32::try_from(stat.children).unwrap_or(i32::MAX),
        }
    }
}
