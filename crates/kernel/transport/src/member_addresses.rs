//! Where clients reach the HTTP ports of each member, so that they follow changes of the cluster. Each member
//! records its own address in the system part of the state.

use std::time::Duration;

use orana_member::MemberHandle;
use orana_member::peer::MemberId;
use orana_state::{Area, Command, CommandAction, Record, State};
use serde::{Deserialize, Serialize};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A port whose address clients can discover.
#[derive(Clone, Copy)]
pub enum AdvertisedPort {
    /// The HTTP API.
    Api,
    /// The Nacos port.
    Nacos,
}

/// The address at which clients reach one port of a member.
#[derive(Serialize, Deserialize)]
struct AdvertisedAddress(String);

impl Record for AdvertisedAddress {
    const AREA: Area = Area::HttpAddresses;
    const VERSION: u8 = 1;
}

impl AdvertisedPort {
    fn record_name(self, member: MemberId) -> String {
        match self {
            AdvertisedPort::Api => member.to_string(),
            AdvertisedPort::Nacos => format!("{member}-nacos"),
        }
    }
}

/// Records the address of this member, or removes an earlier one. Repeats that until there is a quorum.
pub async fn announce_address(member: MemberHandle, port: AdvertisedPort, address: Option<String>) {
    let id = port.record_name(member.status().member);
    let write = match address {
        Some(address) => AdvertisedAddress(address).put(&[&id]),
        None => AdvertisedAddress::delete(&[&id]),
    };
    while member
        .read(|state| state.record(Area::HttpAddresses, &[&id]).map(|record| record.data) != write.data.as_deref())
    {
        if let Err(error) = member
            .propose(Command::of_server(CommandAction::WriteRecord(write.clone())))
            .await
        {
            tracing::debug!(%error, "cannot record the HTTP address of this member; retrying");
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// The addresses of the members that have recorded one.
pub fn addresses(member: &MemberHandle, port: AdvertisedPort) -> Vec<String> {
    let members = member.members();
    member.read(|state| {
        members
            .iter()
            .filter_map(|(report, _)| http_address(state, report.member, port))
            .collect()
    })
}

/// The address that a member has recorded.
pub fn http_address(state: &State, member: MemberId, port: AdvertisedPort) -> Option<String> {
    let stored = AdvertisedAddress::load(state, &[&port.record_name(member)]).ok()??;
    Some(stored.value.0)
}
