//! The name in the certificate of a client. The handshake has verified the certificate before.

use std::sync::Arc;

use yasna::models::ObjectIdentifier;
use yasna::{ASN1Result, parse_der};

use crate::stream::AcceptedStream;

/// `id-at-commonName` (RFC 5280, appendix A.1).
const COMMON_NAME: [u64; 4] = [2, 5, 4, 3];
/// The first byte of the optional field `version`.
const VERSION_TAG: u8 = 0xa0;
/// Serial number, algorithm, issuer and validity come before the subject.
const FIELDS_BEFORE_SUBJECT: usize = 4;

impl AcceptedStream {
    /// The common name (`CN`) in the certificate of the client. `None` without a certificate, and if its subject
    /// has no such name or several.
    pub fn certificate_name(&self) -> Option<Arc<str>> {
        let AcceptedStream::Encrypted(stream) = self else {
            return None;
        };
        common_name(stream.get_ref().1.peer_certificates()?.first()?)
    }
}

fn common_name(certificate: &[u8]) -> Option<Arc<str>> {
    let mut names = Vec::new();
    for relative_name in sequence(&certificate_field(certificate, FIELDS_BEFORE_SUBJECT)?).ok()? {
        let attributes = parse_der(&relative_name, |reader| {
            reader.collect_set_of(|attribute| {
                attribute.read_sequence(|pair| Ok((pair.next().read_oid()?, pair.next().read_tagged_der()?)))
            })
        });
        for (kind, value) in attributes.ok()? {
            if kind == ObjectIdentifier::from_slice(&COMMON_NAME) {
                names.push(Arc::from(value.as_str()?));
            }
        }
    }
    let [name] = <[Arc<str>; 1]>::try_from(names).ok()?;
    Some(name)
}

/// An encoded field of the signed part. The serial number has the position 0.
pub(crate) fn certificate_field(certificate: &[u8], position: usize) -> Option<Vec<u8>> {
    let parts = sequence(certificate).ok()?;
    let fields = sequence(parts.first()?).ok()?.into_iter();
    fields
        .skip_while(|field| field.first() == Some(&VERSION_TAG))
        .nth(position)
}

/// The encoded items of a sequence.
pub(crate) fn sequence(encoded: &[u8]) -> ASN1Result<Vec<Vec<u8>>> {
    parse_der(encoded, |reader| reader.collect_sequence_of(|item| item.read_der()))
}
