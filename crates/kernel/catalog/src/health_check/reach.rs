//! The addresses that a health check may connect to. A remote client must not reach through the server what it cannot
//! reach itself: the loopback of the server, or the metadata service of a cloud.

use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

/// The targets of one check.
#[derive(Clone, Debug)]
pub(super) enum AllowedTargets {
    /// Only local clients have asked for the check.
    Everywhere,
    /// These networks; if there are none, all ordinary addresses.
    Networks(Arc<[IpNet]>),
}

impl AllowedTargets {
    /// `address` is the result of the lookup, because any name can lead to loopback.
    pub(super) fn includes(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        match self {
            _ if is_cloud_metadata(address) => false,
            AllowedTargets::Everywhere => true,
            AllowedTargets::Networks(networks) if networks.is_empty() => is_ordinary(address),
            AllowedTargets::Networks(networks) => networks.iter().any(|network| network.contains(&address)),
        }
    }
}

/// These services hand out the credentials of the host, so no setting allows them. Several are in ordinary networks.
fn is_cloud_metadata(address: IpAddr) -> bool {
    match address {
        // AWS, Google Cloud and Azure; ECS and EKS credentials; Tencent Cloud; Alibaba Cloud; Azure's WireServer; Oracle.
        IpAddr::V4(address) => matches!(
            address.octets(),
            [169, 254, 169 | 170 | 0, _] | [100, 100, 100, 200] | [168, 63, 129, 16] | [192, 0, 0, 192]
        ),
        // AWS and Google Cloud.
        IpAddr::V6(address) => matches!(address.segments(), [0xfd00, 0xec2, ..] | [0xfd20, 0xce, ..]),
    }
}

fn is_ordinary(address: IpAddr) -> bool {
    let is_special = match address {
        // Linux connects `0.0.0.0` to this host.
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast() || matches!(address.octets(), [0, ..]),
        IpAddr::V6(address) => address.is_unicast_link_local() || address.is_unspecified(),
    };
    !is_special && !address.is_loopback() && !address.is_multicast()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_client_reaches_ordinary_addresses_or_the_named_networks() {
        let default = AllowedTargets::Networks([].into());
        let named = AllowedTargets::Networks(["127.0.0.0/8".parse().unwrap()].into());
        for (address, by_default, when_named) in [
            ("10.0.0.1", true, false),
            ("fd00::1", true, false),
            ("127.9.0.1", false, true),
            ("::ffff:127.0.0.1", false, true),
            ("::1", false, false),
            ("0.0.0.0", false, false),
            ("::", false, false),
            ("::ffff:0.0.0.0", false, false),
            ("169.254.1.1", false, false),
            ("fe80::1", false, false),
        ] {
            let address = address.parse().unwrap();
            assert_eq!(
                (default.includes(address), named.includes(address)),
                (by_default, when_named),
                "{address}"
            );
            assert!(AllowedTargets::Everywhere.includes(address));
        }
    }

    #[test]
    fn no_setting_allows_a_metadata_service() {
        let all = AllowedTargets::Networks(["0.0.0.0/0".parse().unwrap(), "::/0".parse().unwrap()].into());
        for address in [
            "169.254.169.254",
            "::ffff:169.254.170.2",
            "100.100.100.200",
            "fd00:ec2::254",
        ] {
            let address = address.parse().unwrap();
            assert!(
                !all.includes(address) && !AllowedTargets::Everywhere.includes(address),
                "{address}"
            );
        }
    }
}
