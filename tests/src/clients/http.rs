//! Single HTTP requests to a port on loopback.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};

/// The header of a JSON body.
pub const JSON: &str = "Content-Type: application/json\r\n";
/// The header of a form.
pub const FORM: &str = "Content-Type: application/x-www-form-urlencoded\r\n";

/// Well above the default `write-timeout` of 10 seconds, because a member that is losing quorum responds only then.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the status and the body of the response. Each of the `headers` ends with CR LF.
pub fn request(port: u16, method: &str, path: &str, headers: &str, body: &str) -> Result<(u16, String)> {
    let length = body.len();
    let response = exchange(
        port,
        &format!("{method} {path} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}"),
    )?;
    let (head, body) = response.split_once("\r\n\r\n").context("a response without a header")?;
    let status = head.split(' ').nth(1).context("a response without a status")?;
    // Spring's WebFlux sends chunks even to a client of HTTP/1.0.
    if head.to_lowercase().contains("transfer-encoding: chunked") {
        return Ok((status.parse()?, join_chunks(body).context("a broken chunk")?));
    }
    Ok((status.parse()?, body.to_owned()))
}

fn join_chunks(mut chunks: &str) -> Option<String> {
    let mut body = String::new();
    loop {
        let (length, rest) = chunks.split_once("\r\n")?;
        let length = usize::from_str_radix(length, 16).ok()?;
        if length == 0 {
            return Some(body);
        }
        let (chunk, rest) = rest.split_at_checked(length)?;
        body.push_str(chunk);
        chunks = rest.strip_prefix("\r\n")?;
    }
}

/// Sends any text and reads until the server closes the connection.
pub fn exchange(port: u16, request: &str) -> Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let (sent, mut response) = (stream.write_all(request.as_bytes()), Vec::new());
    let received = stream.read_to_end(&mut response);
    // A server that rejects a request can close the connection before it has read everything.
    if response.is_empty() {
        sent.and(received)?;
    }
    Ok(String::from_utf8_lossy(&response).into_owned())
}

/// A whole response.
#[derive(Debug)]
pub struct HttpResponse {
    /// Its status code.
    pub status: u16,
    head: String,
    /// Its body, as it was sent.
    pub body: Vec<u8>,
}

impl HttpResponse {
    /// The first value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(':'));
        let (_, value) = headers.find(|(other, _)| other.eq_ignore_ascii_case(name))?;
        Some(value.trim())
    }
}

/// Like [`request`], for bodies that are no texts.
pub fn binary_request(port: u16, method: &str, path: &str, headers: &str, body: &[u8]) -> Result<(u16, Vec<u8>)> {
    fetch(port, method, path, headers, body).map(|response| (response.status, response.body))
}

/// Like [`binary_request`], and keeps the headers of the response.
pub fn fetch(port: u16, method: &str, path: &str, headers: &str, body: &[u8]) -> Result<HttpResponse> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(Duration::from_secs(60)))?;
    let length = body.len();
    let head = format!("{method} {path} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n");
    stream.write_all(&[head.as_bytes(), body].concat())?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response)?;
    let end_of_head = response.windows(4).position(|bytes| bytes == b"\r\n\r\n");
    let body = response.split_off(end_of_head.context("a response without a header")? + 4);
    let head = String::from_utf8(response)?;
    let status = head.split(' ').nth(1).context("a response without a status")?.parse()?;
    Ok(HttpResponse { status, head, body })
}

/// The header of the result of [`multipart`].
pub const MULTIPART: &str = "Content-Type: multipart/form-data; boundary=part-of-a-form\r\n";

/// A form with these fields. One with the name `file` or `archive` is a file.
pub fn multipart(fields: &[(&str, &[u8])]) -> Vec<u8> {
    let mut body = Vec::new();
    for (name, content) in fields {
        let file = if matches!(*name, "file" | "archive") {
            "; filename=\"a.zip\""
        } else {
            ""
        };
        let head = format!("--part-of-a-form\r\nContent-Disposition: form-data; name=\"{name}\"{file}\r\n\r\n");
        body.extend([head.as_bytes(), content, b"\r\n"].concat());
    }
    body.extend(b"--part-of-a-form--\r\n");
    body
}
