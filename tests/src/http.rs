//! Single HTTP requests to a port on loopback.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};

/// The header of a JSON body.
pub const JSON: &str = "Content-Type: application/json\r\n";
/// The header of a form.
pub const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\n";

/// Returns the status and the body of the response. Each of the `headers` ends with CR LF.
pub fn request(port: u16, method: &str, path: &str, headers: &str, body: &str) -> Result<(u16, String)> {
    let length = body.len();
    let response = exchange(
        port,
        &format!("{method} {path} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}"),
    )?;
    let (head, body) = response.split_once("\r\n\r\n").context("a response without a header")?;
    let status = head.split(' ').nth(1).context("a response without a status")?;
    Ok((status.parse()?, body.to_owned()))
}

/// Sends any text and reads until the server closes the connection.
pub fn exchange(port: u16, request: &str) -> Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    let (sent, mut response) = (stream.write_all(request.as_bytes()), Vec::new());
    let received = stream.read_to_end(&mut response);
    // A server that refuses a request can close the connection before it has read everything.
    if response.is_empty() {
        sent.and(received)?;
    }
    Ok(String::from_utf8_lossy(&response).into_owned())
}
