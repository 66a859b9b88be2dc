//! The protocol version in every request. There is no other negotiation.

/// The version that we send. Peers omit the attachments of responses unless the version has the form
/// 2.0.x.
pub const PROTOCOL_VERSION: &str = "2.0.2";

/// Whether a peer with this version reads attachments of responses.
///
/// Versions before 2.6.3 sent the version of the library here, for example 2.5.10. They do not read
/// attachments.
pub fn reads_response_attachments(version: &str) -> bool {
    (20_002..=20_099).contains(&version_number(version))
}

/// Converts 2.0.2 to 20002. A part without leading digits counts as zero.
fn version_number(version: &str) -> u32 {
    let mut parts = version.split('.').map(|part| {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        part.get(..digits).and_then(|digits| digits.parse().ok()).unwrap_or(0)
    });
    [10_000, 100, 1].iter().fold(0u32, |sum, weight| {
        let part: u32 = parts.next().unwrap_or(0);
        sum.saturating_add(part.saturating_mul(*weight))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_peers_with_a_protocol_version_read_response_attachments() {
        for version in ["2.0.2", "2.0.10", "2.0.99", "2.0.2-SNAPSHOT"] {
            assert!(reads_response_attachments(version), "{version}");
        }
        for version in [
            "",
            "x",
            "2",
            "2.0.1",
            "2.5.10",
            "2.6.2",
            "2.7.23",
            "3.3.6",
            "99999999999.0.2",
        ] {
            assert!(!reads_response_attachments(version), "{version}");
        }
    }
}
