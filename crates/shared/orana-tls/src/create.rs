//! Creates a CA and the certificates of members and clients.

use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use rustls::RootCertStore;
use rustls::pki_types::ServerName;

use crate::TlsError;
use crate::identity::{read_ca_certificates, read_key};

/// Names in the certificate of each member, so that clients on the same host can use them.
const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Directory with the certificates of clients.
const CLIENT_DIRECTORY: &str = "clients";

/// Which certificates to create.
#[derive(Clone, Debug, Default)]
pub struct CertificateRequest {
    /// Host names or IP addresses of the members. Each gets a certificate.
    pub members: Vec<String>,
    /// Further host names and IP addresses under which clients reach the members. Each certificate of a
    /// member contains them.
    pub aliases: Vec<String>,
    /// Names of clients. Each gets a certificate, with which it cannot become a member.
    pub clients: Vec<String>,
}

/// The directories that were written.
#[derive(Debug)]
pub struct CreatedCertificates {
    /// The CA with its private key. Members do not need it.
    pub ca: PathBuf,
    /// One directory for each member.
    pub members: Vec<PathBuf>,
    /// One directory for each client.
    pub clients: Vec<PathBuf>,
}

/// Creates certificates below `directory`, signed by the CA in `directory/authority`. Creates the
/// CA if it does not exist.
///
/// # Errors
/// [`TlsError`] if a name is invalid, or if a file exists or cannot be written.
pub fn create_certificates(directory: &Path, request: &CertificateRequest) -> Result<CreatedCertificates, TlsError> {
    // Before anything is written. It also keeps a name from leading to another directory.
    check_names(request)?;
    let members = request.members.iter().map(|name| directory.join(name));
    let clients = request
        .clients
        .iter()
        .map(|name| directory.join(CLIENT_DIRECTORY).join(name));
    if let Some(existing) = members
        .chain(clients)
        .find(|directory| directory.join("key.pem").exists())
    {
        return Err(TlsError::Exists(existing));
    }
    let ca_directory = directory.join("authority");
    let (certificate_file, key_file) = (ca_directory.join("ca.pem"), ca_directory.join("ca-key.pem"));
    if !key_file.exists() {
        create_ca(&ca_directory, &certificate_file, &key_file)?;
    }
    let issuer = read_ca(&certificate_file, &key_file)?;
    let ca = fs::read_to_string(&certificate_file).map_err(TlsError::file("read", &certificate_file))?;

    let create = |directory: PathBuf,
                  name: &str,
                  names: Vec<String>,
                  usages: &[ExtendedKeyUsagePurpose]|
     -> Result<PathBuf, TlsError> {
        let invalid = |error: rcgen::Error| TlsError::Create {
            name: name.to_owned(),
            reason: error.to_string(),
        };
        let mut parameters = CertificateParams::new(names).map_err(invalid)?;
        parameters.distinguished_name = common_name(name);
        parameters.extended_key_usages = usages.to_vec();
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(invalid)?;
        let certificate = parameters.signed_by(&key, &issuer).map_err(invalid)?;
        create_directory(&directory)?;
        write_new(&directory.join("ca.pem"), &ca, 0o644)?;
        write_new(
            &directory.join("certificate.pem"),
            &pem("CERTIFICATE", certificate.der()),
            0o644,
        )?;
        write_new(
            &directory.join("key.pem"),
            &pem("PRIVATE KEY", &key.serialize_der()),
            0o600,
        )?;
        Ok(directory)
    };
    let members = request.members.iter().map(|name| {
        let mut names = vec![name.clone()];
        let others = LOOPBACK_NAMES.map(str::to_owned).into_iter();
        names.extend(
            request
                .aliases
                .iter()
                .cloned()
                .chain(others)
                .filter(|other| other != name),
        );
        // A member is a server for clients and members, and a client of other members.
        let usages = [ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        create(directory.join(name), name, names, &usages)
    });
    let members = members.collect::<Result<_, _>>()?;
    let clients = request.clients.iter().map(|name| {
        let usages = [ExtendedKeyUsagePurpose::ClientAuth];
        create(directory.join(CLIENT_DIRECTORY).join(name), name, Vec::new(), &usages)
    });
    Ok(CreatedCertificates {
        members,
        clients: clients.collect::<Result<_, _>>()?,
        ca: ca_directory,
    })
}

fn check_names(request: &CertificateRequest) -> Result<(), TlsError> {
    let invalid = |name: &String, reason: &str| TlsError::Create {
        name: name.clone(),
        reason: reason.to_owned(),
    };
    let mut hosts = request.members.iter().chain(&request.aliases);
    if let Some(name) = hosts.find(|name| ServerName::try_from(name.as_str()).is_err()) {
        return Err(invalid(name, "it is neither a host name nor an IP address"));
    }
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte);
    let is_client_name = |name: &String| !name.is_empty() && !name.starts_with('.') && name.bytes().all(is_allowed);
    match request.clients.iter().find(|name| !is_client_name(name)) {
        Some(name) => Err(invalid(
            name,
            "the name of a client has only letters, digits and `-_.@`",
        )),
        None => Ok(()),
    }
}

fn create_ca(directory: &Path, certificate_file: &Path, key_file: &Path) -> Result<(), TlsError> {
    let created = KeyPair::generate().and_then(ca_with_key);
    let ca = created.map_err(|error| TlsError::Create {
        name: "the CA".to_owned(),
        reason: error.to_string(),
    })?;
    create_directory(directory)?;
    write_new(certificate_file, &pem("CERTIFICATE", ca.der()), 0o644)?;
    write_new(key_file, &pem("PRIVATE KEY", &ca.key().serialize_der()), 0o600)
}

/// Reads the key of a CA, and checks that the certificate is one that was created for it.
fn read_ca(certificate_file: &Path, key_file: &Path) -> Result<CertifiedIssuer<'static, KeyPair>, TlsError> {
    let key = KeyPair::try_from(&read_key(key_file)?);
    let ca = key.and_then(ca_with_key);
    let ca = ca.map_err(|error| TlsError::invalid(key_file, error))?;
    let mut expected = RootCertStore::empty();
    let added = expected.add(ca.der().clone());
    added.map_err(|error| TlsError::invalid(key_file, error))?;
    match read_ca_certificates(certificate_file)?.roots == expected.roots {
        true => Ok(ca),
        false => {
            let found = format!("a CA that was not created for `{}`", key_file.display());
            Err(TlsError::invalid(certificate_file, found))
        }
    }
}

/// All CAs have the same name and differ in their keys.
fn ca_with_key(key: KeyPair) -> Result<CertifiedIssuer<'static, KeyPair>, rcgen::Error> {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = common_name("Orana authority");
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    CertifiedIssuer::self_signed(parameters, key)
}

fn pem(label: &str, content: &[u8]) -> String {
    let text = BASE64_STANDARD.encode(content);
    let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

fn common_name(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}

fn create_directory(path: &Path) -> Result<(), TlsError> {
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(TlsError::file("create", path))
}

/// Writes a file that does not exist yet, so that no key is lost.
fn write_new(path: &Path, text: &str, mode: u32) -> Result<(), TlsError> {
    let created = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    let written = created.and_then(|mut file: File| file.write_all(text.as_bytes()));
    written.map_err(TlsError::file("create", path))
}
