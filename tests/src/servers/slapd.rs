//! Debian's OpenLDAP server, with the suffix `dc=example`, StartTLS and `ldaps://`.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::TestScenario;
use crate::clients::admin_client::PASSWORD;
use crate::host::process::{ChildProcess, LogFile};
use crate::scenario::eventually;

const MANAGER: &str = "cn=manager,dc=example";

/// A running directory. Dropping it kills it.
pub struct Slapd {
    /// The port for `ldap://`.
    pub port: u16,
    /// The port for `ldaps://`.
    pub tls_port: u16,
    /// The process, to pause or kill it.
    pub process: ChildProcess,
    /// Has a line for each operation.
    pub log: LogFile,
    home: PathBuf,
}

impl Slapd {
    /// Starts an empty directory. `certificates` has `certificate.pem` and `key.pem`.
    ///
    /// Like some real directories, it reports success for a bind with an empty password. Only the service account
    /// `cn=orana,dc=example` may search, and it maintains `memberOf`.
    pub fn start(scenario: &TestScenario, certificates: &Path) -> Result<Slapd> {
        let home = scenario.dir().join("slapd");
        fs::create_dir(&home)?;
        let (keys, data) = (certificates.display(), home.display());
        let config = format!(
            "include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
TLSCertificateFile {keys}/certificate.pem
TLSCertificateKeyFile {keys}/key.pem
allow bind_anon_dn
database mdb
suffix dc=example
rootdn {MANAGER}
rootpw {PASSWORD}
directory {data}
access to attrs=userPassword by anonymous auth
access to * by dn=cn=orana,dc=example read by anonymous auth
overlay memberof
"
        );
        fs::write(home.join("slapd.conf"), config)?;
        let (port, tls_port) = (scenario.reserve_port()?, scenario.reserve_port()?);
        let log = LogFile::new(scenario.dir().join("slapd.log"));
        let mut command = Command::new("/usr/sbin/slapd");
        command
            .args(["-d", "stats", "-f"])
            .arg(home.join("slapd.conf"))
            .args(["-h", &format!("ldap://127.0.0.1:{port} ldaps://127.0.0.1:{tls_port}")])
            .stderr(log.open()?);
        let process = ChildProcess::start(&mut command, "slapd")?;
        eventually(Duration::from_secs(30), || {
            Ok(TcpStream::connect(("127.0.0.1", tls_port))?)
        })?;
        Ok(Slapd {
            port,
            tls_port,
            process,
            log,
            home,
        })
    }

    /// Applies changes in LDIF. An entry without `changetype` is added.
    pub fn modify(&self, ldif: &str) -> Result<()> {
        let file = self.home.join("changes.ldif");
        fs::write(&file, ldif)?;
        let url = format!("ldap://127.0.0.1:{}", self.port);
        let arguments = ["-a", "-x", "-H", &url, "-D", MANAGER, "-w", PASSWORD, "-f"];
        let output = Command::new("ldapmodify").args(arguments).arg(file).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}
