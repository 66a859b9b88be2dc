//! Authenticates connections, like ZooKeeper's `DigestAuthenticationProvider` and
//! `IPAuthenticationProvider`.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_core::Secret;
use orana_state::{ClientIdentities, ClientIdentity};
use sha1::{Digest, Sha1};

/// The identity that each connection has from the start: its address.
pub(crate) fn address_identity(address: std::net::IpAddr) -> ClientIdentities {
    Arc::from([ClientIdentity {
        scheme: "ip".into(),
        id: address.to_canonical().to_string().into(),
    }])
}

/// Returns the identities after an authentication request, or `None` if it fails. A client that proves
/// `super_digest` becomes superuser.
pub(crate) fn authenticate(
    known: &ClientIdentities,
    scheme: Option<&str>,
    proof: Option<&[u8]>,
    super_digest: Option<&Secret>,
) -> Option<ClientIdentities> {
    match scheme? {
        "digest" => {
            let digest = digest(proof?);
            let mut more: Vec<ClientIdentity> = known.to_vec();
            if super_digest == Some(&Secret::from(&*digest)) {
                add(
                    &mut more,
                    ClientIdentity {
                        scheme: "super".into(),
                        id: "".into(),
                    },
                );
            }
            add(
                &mut more,
                ClientIdentity {
                    scheme: "digest".into(),
                    id: digest.into(),
                },
            );
            Some(more.into())
        }
        // The client already has its address as identity.
        "ip" => Some(known.clone()),
        _ => None,
    }
}

fn add(identities: &mut Vec<ClientIdentity>, identity: ClientIdentity) {
    if !identities.contains(&identity) {
        identities.push(identity);
    }
}

/// `user:base64(sha1("user:password"))`. Without a colon, the whole text is user and password, as in
/// ZooKeeper.
fn digest(proof: &[u8]) -> String {
    let proof = String::from_utf8_lossy(proof);
    let user = proof.split(':').next().unwrap_or_default();
    format!("{user}:{}", STANDARD.encode(Sha1::digest(proof.as_bytes())))
}

/// An identity in the form of `whoAmI`: of a digest only the user.
pub(crate) fn identity_parts(identity: &ClientIdentity) -> (&str, &str) {
    let id = match &*identity.scheme {
        "digest" => identity.id.split(':').next().unwrap_or_default(),
        _ => &identity.id,
    };
    (&identity.scheme, id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_equals_that_of_zookeeper() {
        let known = address_identity(std::net::IpAddr::from([127, 0, 0, 1]));
        let who = authenticate(&known, Some("digest"), Some(b"bob:secret"), None).expect("digest never fails");
        assert_eq!(&*who[1].id, "bob:fyVmFCwVbTJYrznoSu1koqYEYF0=");
        assert_eq!(identity_parts(&who[1]), ("digest", "bob"));
        let again = authenticate(&who, Some("digest"), Some(b"bob:secret"), None).expect("digest never fails");
        assert_eq!(again.len(), 2);
    }

    #[test]
    fn the_super_digest_grants_superuser_permissions() {
        let digest = Secret::from("super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
        let who = authenticate(&Arc::from([]), Some("digest"), Some(b"super:test"), Some(&digest))
            .expect("digest never fails");
        assert!(who.iter().any(|one| &*one.scheme == "super"));
    }

    #[test]
    fn unknown_schemes_fail() {
        for scheme in [None, Some("unknown"), Some("world")] {
            assert!(authenticate(&Arc::from([]), scheme, Some(b"x"), None).is_none());
        }
        assert!(authenticate(&Arc::from([]), Some("digest"), None, None).is_none());
    }
}
