//! Clients connect to a port with TLS, without it, or halfway.

use std::io::{ErrorKind, IoSlice};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use orana_tls::{
    AcceptedStream, CertificateRequest, ClientAuthentication, CreatedCertificates, HandshakeError, StreamWriteHalf,
    TlsClient, TlsClientFiles, TlsIdentity, TlsPolicy, create_certificates,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Longer than the buffers of both sockets.
const LONG_MESSAGE_BYTES: usize = 16 << 20;

fn create(directory: &Path) -> CreatedCertificates {
    let request = CertificateRequest {
        members: vec!["registry.example.com".to_owned()],
        clients: vec!["shop".to_owned()],
        ..CertificateRequest::default()
    };
    create_certificates(directory, &request).expect("certificates")
}

fn policy(created: &CreatedCertificates) -> TlsPolicy {
    TlsPolicy {
        identity: Arc::new(TlsIdentity::load(&created.members[0]).expect("valid certificates")),
        accepts_plain_text: true,
        authentication: ClientAuthentication::Off,
        timeout: Duration::from_secs(10),
    }
}

fn client(directory: &Path, has_certificate: bool) -> TlsClient {
    let file = |name| Some(directory.join(name));
    let files = TlsClientFiles {
        ca: file("ca.pem"),
        certificate: file("certificate.pem").filter(|_| has_certificate),
        key: file("key.pem").filter(|_| has_certificate),
    };
    TlsClient::load(&files).expect("valid files")
}

/// Connects a client and returns both ends.
async fn connect(policy: &TlsPolicy, send: &[u8]) -> (TcpStream, Result<AcceptedStream, HandshakeError>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
    let mut stream = TcpStream::connect(listener.local_addr().expect("an address"))
        .await
        .expect("a connection");
    stream.write_all(send).await.expect("a connection");
    let (accepted, _) = listener.accept().await.expect("a connection");
    (stream, policy.accept(accepted).await)
}

/// Makes a handshake and returns what the client reads.
async fn greet(policy: &TlsPolicy, client: &TlsClient, host: &str) -> std::io::Result<u8> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
    let address = listener.local_addr()?;
    let serving = async {
        let (stream, _) = listener.accept().await?;
        let mut stream = policy.accept(stream).await.map_err(std::io::Error::other)?;
        stream.write_all(&[42]).await?;
        stream.flush().await
    };
    let calling = async {
        let stream = TcpStream::connect(address).await?;
        client.connect(host, stream).await?.read_u8().await
    };
    let (served, received) = tokio::join!(serving, calling);
    served.and(received)
}

#[tokio::test]
async fn an_optional_port_accepts_clients_with_and_without_tls() {
    let directory = tempfile::tempdir().expect("a directory");
    let created = create(directory.path());
    let policy = policy(&created);
    let encrypted = client(&created.clients[0], false);
    for host in ["registry.example.com", "localhost", "127.0.0.1"] {
        assert_eq!(greet(&policy, &encrypted, host).await.expect(host), 42);
    }
    assert!(greet(&policy, &encrypted, "other.example.com").await.is_err());
    let (_client, accepted) = connect(&policy, b"ruok").await;
    let mut received = [0; 4];
    let mut accepted = accepted.expect("plain text is accepted");
    accepted.read_exact(&mut received).await.expect("nothing is lost");
    assert_eq!(&received, b"ruok");
}

#[tokio::test]
async fn a_port_that_requires_tls_or_certificates_rejects_all_others() {
    let directory = tempfile::tempdir().expect("a directory");
    let created = create(directory.path());
    let mut policy = policy(&created);
    policy.accepts_plain_text = false;
    assert!(matches!(
        connect(&policy, b"ruok").await.1,
        Err(HandshakeError::PlainText(_))
    ));
    assert!(
        greet(&policy, &client(&created.clients[0], false), "localhost")
            .await
            .is_ok()
    );

    policy.accepts_plain_text = true;
    policy.authentication = ClientAuthentication::Required;
    assert!(matches!(
        connect(&policy, b"ruok").await.1,
        Err(HandshakeError::PlainText(_))
    ));
    assert!(
        greet(&policy, &client(&created.clients[0], false), "localhost")
            .await
            .is_err()
    );
    assert!(
        greet(&policy, &client(&created.clients[0], true), "localhost")
            .await
            .is_ok()
    );
    let foreign = tempfile::tempdir().expect("a directory");
    let foreign = create(foreign.path());
    let certificate = |name| Some(foreign.clients[0].join(name));
    let files = TlsClientFiles {
        ca: Some(created.clients[0].join("ca.pem")),
        certificate: certificate("certificate.pem"),
        key: certificate("key.pem"),
    };
    let stranger = TlsClient::load(&files).expect("valid files");
    assert!(greet(&policy, &stranger, "localhost").await.is_err());
}

#[tokio::test]
async fn clients_can_have_a_ca_of_their_own() {
    let (directory, other) = (tempfile::tempdir(), tempfile::tempdir());
    let created = create(directory.expect("a directory").keep().as_path());
    let of_clients = create(other.expect("a directory").keep().as_path());
    let ca = created.members[0].join("client-ca.pem");
    std::fs::copy(of_clients.ca.join("ca.pem"), ca).expect("a file");
    let mut policy = policy(&created);
    policy.authentication = ClientAuthentication::Required;
    let load = |clients: &CreatedCertificates| {
        let certificate = |name| Some(clients.clients[0].join(name));
        let files = TlsClientFiles {
            ca: Some(created.ca.join("ca.pem")),
            certificate: certificate("certificate.pem"),
            key: certificate("key.pem"),
        };
        TlsClient::load(&files).expect("valid files")
    };
    assert!(greet(&policy, &load(&of_clients), "localhost").await.is_ok());
    assert!(greet(&policy, &load(&created), "localhost").await.is_err());
}

#[tokio::test]
async fn an_incomplete_or_invalid_handshake_ends() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut policy = policy(&create(directory.path()));
    // A record that announces 16,000 bytes of a handshake message with 60,000.
    let mut endless = Vec::new();
    for nth in 0..4 {
        endless.extend_from_slice(&[0x16, 3, 1, 0x3e, 0x80]);
        let mut content = vec![0; 16_000];
        if nth == 0 {
            content[..4].copy_from_slice(&[1, 0, 0xea, 0x60]);
        }
        endless.extend_from_slice(&content);
    }
    for (what, sent) in [
        (
            "an invalid record",
            &b"\x16 is no handshake, and this text is long enough"[..],
        ),
        ("too much", &endless),
    ] {
        let (_client, accepted) = connect(&policy, sent).await;
        assert!(
            matches!(accepted, Err(HandshakeError::Failed(_))),
            "{what}: {accepted:?}"
        );
    }
    policy.timeout = Duration::from_millis(50);
    for (what, sent) in [
        ("nothing", &b""[..]),
        ("one byte", b"\x16"),
        ("a part", b"\x16\x03\x01\x02\x00\x01"),
    ] {
        let (_client, accepted) = connect(&policy, sent).await;
        assert!(
            matches!(accepted, Err(HandshakeError::TimedOut(_))),
            "{what}: {accepted:?}"
        );
    }
}

/// Writes everything in the way of a server: several slices at once, and the same bytes again if the socket
/// is full.
async fn write_slices(writer: &StreamWriteHalf, bytes: &[u8]) {
    let mut left = bytes;
    while !left.is_empty() {
        let (first, second) = left.split_at(left.len().min(10_000));
        match writer.try_write_vectored(&[IoSlice::new(first), IoSlice::new(second)]) {
            Ok(written) => left = &left[written..],
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                writer.as_ref().writable().await.expect("a connection");
            }
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test]
async fn both_halves_carry_more_than_the_sockets_hold() {
    let directory = tempfile::tempdir().expect("a directory");
    let created = create(directory.path());
    let (policy, client) = (policy(&created), client(&created.clients[0], false));
    let message: Vec<u8> = (0..LONG_MESSAGE_BYTES).map(|at| (at % 251) as u8).collect();
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let sent = message.clone();
    let calling = tokio::spawn(async move {
        let stream = TcpStream::connect(address).await.expect("a connection");
        let stream = client.connect("localhost", stream).await.expect("a handshake");
        let (mut reader, mut writer) = tokio::io::split(stream);
        let sending = async {
            writer.write_all(&sent).await.expect("the server reads");
            writer.shutdown().await.expect("the server reads");
        };
        let mut received = Vec::new();
        let (_, read) = tokio::join!(sending, reader.read_to_end(&mut received));
        // Fails if the server ends the connection without telling so.
        read.expect("a complete message");
        received
    });
    let (stream, _) = listener.accept().await.expect("a connection");
    let (mut reader, writer) = policy.accept(stream).await.expect("a handshake").into_split();
    let mut received = Vec::new();
    let writing = async {
        write_slices(&writer, &message).await;
        // Otherwise there may be no room for the farewell.
        writer.as_ref().writable().await.expect("a connection");
        drop(writer);
    };
    let (read, ()) = tokio::join!(reader.read_to_end(&mut received), writing);
    read.expect("a complete message");
    assert!(received == message);
    assert!(calling.await.expect("a client") == message);
}
