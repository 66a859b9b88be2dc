//! Uses the API and the command line as an operator does, and registers providers without a process.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use serde_json::{Value, json};

use crate::TestServer;
use crate::clients::http;
use crate::clients::raw_client::RawClient;
use crate::clients::requests::{self, NodeMode};
use crate::host::paths;
use crate::scenario::eventually;

/// A client of the HTTP port of one member.
#[derive(Clone, Debug)]
pub struct AdminClient {
    /// The port on 127.0.0.1.
    pub port: u16,
    headers: String,
}

impl AdminClient {
    /// An anonymous client.
    pub fn new(port: u16) -> AdminClient {
        AdminClient {
            port,
            headers: String::new(),
        }
    }

    /// The headers of each request, as lines that end with `\r\n`.
    pub fn headers(&self) -> &str {
        &self.headers
    }

    /// The same client with a further header, `NAME: VALUE`.
    pub fn with(&self, header: &str) -> AdminClient {
        AdminClient {
            port: self.port,
            headers: format!("{}{header}\r\n", self.headers),
        }
    }

    /// Sends `METHOD PATH`. Returns the status and the body, which is a string if it is no JSON.
    pub fn request(&self, line: &str, body: impl ToString) -> Result<(u16, Value)> {
        let (method, path) = line.split_once(' ').context("expected `METHOD PATH`")?;
        let (status, body) =
            http::request(self.port, method, path, &self.headers, &body.to_string()).context(line.to_owned())?;
        Ok((status, serde_json::from_str(&body).unwrap_or(body.into())))
    }

    /// Like [`request`](Self::request). Fails if the response has another status.
    pub fn expect(&self, expected: u16, line: &str, body: impl ToString) -> Result<Value> {
        let (status, body) = self.request(line, body)?;
        ensure!(
            status == expected,
            "{line}: status {status} instead of {expected}: {body}"
        );
        Ok(body)
    }

    /// Reads a path below `/v1/`.
    pub fn get(&self, path: &str) -> Result<Value> {
        self.expect(200, &format!("GET /v1/{path}"), "")
    }

    /// Starts a manual stage for the config at `path` below `/v1`. `audience` is an address or a label.
    ///
    /// # Errors
    /// If the response has another status than `expected`.
    pub fn start_canary(&self, expected: u16, path: &str, audience: &str, content: &str) -> Result<Value> {
        let audience = if audience.contains('=') {
            json!({"label": audience})
        } else {
            json!({"addresses": [audience]})
        };
        let line = format!("POST /v1/{}/rollout", path.trim_start_matches('/'));
        self.expect(expected, &line, json!({"content": content, "audience": audience}))
    }

    /// Runs `orana` with these arguments, which are separated by spaces. Returns its output.
    pub fn command(&self, arguments: &str) -> Result<String> {
        let mut command = Command::new(paths::orana_binary()?);
        command
            .args(arguments.split(' '))
            .args(["--server", &format!("127.0.0.1:{}", self.port)]);
        let output = command.env_remove("ORANA_BIN").output()?;
        ensure!(
            output.status.success(),
            "orana {arguments}: {}({})",
            String::from_utf8_lossy(&output.stderr),
            output.status
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Creates the administrator `root` with the secret in the data directory, and logs in.
    pub fn set_up(&self, data: &std::path::Path) -> Result<AdminClient> {
        let secret = std::fs::read_to_string(data.join("setup-secret")).context("the setup secret")?;
        let fields = serde_json::json!({"secret": secret, "name": "root", "password": PASSWORD});
        Ok(self.with_bearer(&self.expect(201, "POST /v1/setup", fields)?["session_token"]))
    }

    /// Like [`set_up`](Self::set_up), and also creates [`USER`]. That user can log in over SASL, too.
    pub fn set_up_with_user(server: &TestServer) -> Result<AdminClient> {
        let api = AdminClient::new(server.admin().port());
        let root = eventually(std::time::Duration::from_secs(60), || api.set_up(&server.data()))?;
        let user = serde_json::json!({"name": USER, "password": PASSWORD, "role": "client", "digest_md5": true});
        root.expect(201, "POST /v1/users", user)?;
        Ok(root)
    }

    /// A client of the same port with a token or a session token.
    pub fn with_bearer(&self, token: &Value) -> AdminClient {
        AdminClient::new(self.port).with(&format!("Authorization: Bearer {}", token.as_str().unwrap_or_default()))
    }
}

/// The user that client libraries log in as. It has the role `client`.
pub const USER: &str = "ann";

/// The password of all users in the scenarios.
pub const PASSWORD: &str = "correct-horse";

/// Fails unless `actual` has all fields of `expected`. An array must start with the expected items.
pub fn ensure_fields(actual: &Value, expected: Value) -> Result<()> {
    fn contains(actual: &Value, expected: &Value) -> bool {
        match expected {
            Value::Object(fields) => fields.iter().all(|(name, value)| contains(&actual[name], value)),
            Value::Array(items) if !items.is_empty() => items
                .iter()
                .enumerate()
                .all(|(index, item)| contains(&actual[index], item)),
            _ => actual == expected,
        }
    }
    ensure!(contains(actual, &expected), "expected {expected} in {actual}");
    Ok(())
}

/// The node of a provider at `HOST:PORT`, or of a consumer at `HOST`.
pub fn registration_path(interface: &str, address: &str, parameters: &str) -> String {
    let (scheme, side) = if address.contains(':') {
        ("dubbo", "provider")
    } else {
        ("consumer", "consumer")
    };
    let url = format!(
        "{scheme}://{address}/{interface}?{parameters}&category={side}s&dubbo=2.0.2&interface={interface}\
         &methods=find,reserve&side={side}&timestamp=1790000000000"
    );
    format!(
        "/dubbo/{}/{side}s/{}",
        percent::encode(interface),
        percent::encode(&url)
    )
}

/// Creates ephemeral nodes and their parents, without waiting between the requests.
pub fn register_all(client: &mut RawClient, paths: &[String]) -> Result<()> {
    let mut previous = "";
    for batch in paths.chunks(200) {
        let mut is_checked = Vec::new();
        for path in batch {
            for (end, _) in path
                .match_indices('/')
                .skip(1)
                .filter(|(end, _)| !previous.starts_with(&path[..=*end]))
            {
                client.queue(&requests::create(&path[..end], b"", NodeMode::Persistent));
                is_checked.push(false);
            }
            client.queue(&requests::create(path, b"", NodeMode::Ephemeral));
            is_checked.push(true);
            previous = path;
        }
        client.flush()?;
        for is_checked in is_checked {
            let frame = client.receive(std::time::Duration::from_secs(30))?;
            let is_ok = matches!(&frame, crate::clients::raw_client::ReceivedFrame::Reply(reply) if reply.is_ok());
            ensure!(is_ok || !is_checked, "a registration has failed: {frame:?}");
        }
    }
    Ok(())
}

/// Keeps a session alive until its server ends.
pub fn keep_alive(mut client: RawClient) {
    std::thread::spawn(move || {
        while client.call(&requests::exists("/")).is_ok() {
            std::thread::sleep(std::time::Duration::from_secs(1));
        }
    });
}
