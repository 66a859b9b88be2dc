//! Members with certificates of one CA connect to each other; others are rejected.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use orana_tls::{CertificateRequest, CreatedCertificates, TlsError, TlsIdentity, create_certificates};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

fn create_members(directory: &Path, names: &[&str]) -> Result<CreatedCertificates, TlsError> {
    let request = CertificateRequest {
        members: names.iter().map(|name| (*name).to_owned()).collect(),
        ..CertificateRequest::default()
    };
    create_certificates(directory, &request)
}

async fn exchange(server: &TlsIdentity, client: &TlsIdentity) -> std::io::Result<u8> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let address = listener.local_addr()?;
    let serving = async {
        let (stream, _) = listener.accept().await?;
        server.accept_member(stream).await?.write_all(&[42]).await
    };
    let calling = async {
        let stream = TcpStream::connect(address).await?;
        client.connect_member(stream).await?.read_u8().await
    };
    let (served, received) = tokio::join!(serving, calling);
    served.and(received)
}

#[tokio::test]
async fn members_of_one_ca_trust_each_other() {
    let directory = tempfile::tempdir().expect("a directory");
    // The second one is added later.
    let create = |name| {
        create_members(directory.path(), &[name])
            .expect("a certificate")
            .members
            .remove(0)
    };
    let (first, second) = (&create("a.example.com"), &create("10.0.0.2"));
    let load = |path: &Path| TlsIdentity::load(path).expect("valid certificates");
    // Neither name is the address that is dialed.
    assert_eq!(exchange(&load(first), &load(second)).await.expect("a connection"), 42);

    let foreign = tempfile::tempdir().expect("a directory");
    let foreign = create_members(foreign.path(), &["a.example.com"]).map(|created| load(&created.members[0]));
    let foreign = foreign.expect("certificates");
    assert!(exchange(&load(first), &foreign).await.is_err());
    assert!(exchange(&foreign, &load(first)).await.is_err());
}

#[tokio::test]
async fn a_client_of_the_same_ca_is_no_member() {
    let directory = tempfile::tempdir().expect("a directory");
    let request = CertificateRequest {
        members: vec!["a".to_owned()],
        clients: vec!["shop".to_owned()],
        ..CertificateRequest::default()
    };
    let created = create_certificates(directory.path(), &request).expect("certificates");
    let load = |path: &Path| TlsIdentity::load(path).expect("valid certificates");
    let (member, client) = (load(&created.members[0]), load(&created.clients[0]));
    assert!(exchange(&member, &client).await.is_err());
    assert!(exchange(&client, &member).await.is_err());
}

#[test]
fn keys_are_private_and_never_replaced() {
    let directory = tempfile::tempdir().expect("a directory");
    let create = |name| create_members(directory.path(), &[name]);
    let first = create("a").expect("certificates");
    for key in [first.members[0].join("key.pem"), first.ca.join("ca-key.pem")] {
        let mode = std::fs::metadata(&key).expect("a key").permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", key.display());
    }
    assert!(!first.members[0].join("ca-key.pem").exists());
    assert!(matches!(create("a"), Err(TlsError::Exists(_))));
    assert!(matches!(create("../c"), Err(TlsError::Create { .. })));
}

#[test]
fn an_invalid_file_is_named() {
    let directory = tempfile::tempdir().expect("a directory");
    let created = create_members(directory.path(), &["a"]).expect("certificates");
    let certificate = created.members[0].join("certificate.pem");
    std::fs::write(&certificate, "nothing").expect("a file");
    let error = TlsIdentity::load(&created.members[0])
        .map(|_| ())
        .expect_err("an invalid certificate")
        .to_string();
    assert!(error.contains("certificate.pem has no certificate"), "{error}");

    let foreign = tempfile::tempdir().expect("a directory");
    let foreign = create_members(foreign.path(), &["a"]).expect("certificates");
    std::fs::copy(foreign.ca.join("ca.pem"), created.ca.join("ca.pem")).expect("a file");
    let rejected = create_members(directory.path(), &["b"]);
    assert!(matches!(rejected, Err(TlsError::Invalid { .. })), "{rejected:?}");
}
