//! Stands for a Nacos 3 with default settings, which is in no package registry. Orana's admin API of version 3
//! gives the answers; `nacos_maintainer` checks that API with the real client. This gateway adds what the source of
//! Nacos 3.0 does differently: it rejects versions 1 and 2, needs a login, names the public namespace, and decrypts
//! texts for administrators.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result};
use orana_core::percent;
use orana_tests::clients::http;

/// User and password, as in an address.
pub(super) const ACCOUNT: &str = "nacos:secret";
/// A stored text that the gateway decrypts.
pub(super) const CIPHERTEXT: &str = "c2VjcmV0";
/// A data ID that the gateway shows as [`ILLEGAL_NAME`], like a server that allows punctuation in names.
pub(super) const RENAMED: &str = "legacy-name";
pub(super) const ILLEGAL_NAME: &str = "订单（旧）.yaml";
const TOKEN: &str = "eyJhbGciOiJIUzI1NiJ9";

/// It ends when it is dropped.
pub(super) struct Nacos3Gateway {
    pub(super) address: SocketAddr,
    pub(super) traffic: Arc<Mutex<Traffic>>,
    is_stopping: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
pub(super) struct Traffic {
    /// The number of requests for each path.
    pub(super) requests: BTreeMap<String, usize>,
    /// Requests for this path get status 500.
    pub(super) failing_path: Option<String>,
}

impl Nacos3Gateway {
    /// `backend` is the port of Orana for Nacos clients.
    pub(super) fn start(backend: u16) -> Result<Nacos3Gateway> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let is_stopping = Arc::new(AtomicBool::new(false));
        let must_stop = is_stopping.clone();
        let traffic = Arc::<Mutex<Traffic>>::default();
        let shared_traffic = traffic.clone();
        let thread = thread::spawn(move || {
            let streams = listener.incoming().map_while(Result::ok);
            for stream in streams.take_while(|_| !must_stop.load(Ordering::SeqCst)) {
                if let Err(error) = serve(stream, backend, &shared_traffic) {
                    eprintln!("the gateway has failed: {error:#}");
                }
            }
        });
        Ok(Nacos3Gateway {
            address,
            traffic,
            is_stopping,
            thread: Some(thread),
        })
    }
}

impl Drop for Nacos3Gateway {
    fn drop(&mut self) {
        self.is_stopping.store(true, Ordering::SeqCst);
        // A connection wakes the thread.
        let _ = TcpStream::connect(self.address);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn serve(stream: TcpStream, backend: u16, traffic: &Mutex<Traffic>) -> Result<()> {
    let mut reader = BufReader::new(stream);
    let mut head = Vec::new();
    for line in reader.by_ref().lines() {
        match line? {
            line if line.is_empty() => break,
            line => head.push(line),
        }
    }
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.unwrap_or("0").parse()?];
    reader.read_exact(&mut body)?;
    let mut words = head.first().context("no request")?.split(' ');
    let method = words.next().context("no method")?;
    let target = words.next().context("no path")?;
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    let must_fail = {
        let mut traffic = traffic.lock().unwrap();
        *traffic.requests.entry(path.to_owned()).or_default() += 1;
        traffic.failing_path.as_deref() == Some(path)
    };
    let (status, response) = if must_fail {
        (500, "server is DOWN now".to_owned())
    } else {
        let target = target.replace(&*percent::encode(ILLEGAL_NAME), RENAMED);
        answer(method, &target, &String::from_utf8(body)?, backend)?
    };
    let response = response.replace(RENAMED, ILLEGAL_NAME);
    let head = format!(
        "HTTP/1.1 {status} \r\nContent-Length: {}\r\nConnection: close",
        response.len()
    );
    Ok(write!(reader.get_mut(), "{head}\r\n\r\n{response}")?)
}

fn answer(method: &str, target: &str, form: &str, backend: u16) -> Result<(u16, String)> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let has = |wanted: &str| query.split('&').chain(form.split('&')).any(|field| field == wanted);
    if !path.starts_with("/nacos/v3/") {
        return Ok((410, r#"{"status":410,"error":"Gone"}"#.to_owned()));
    }
    if path == "/nacos/v3/auth/user/login" && has("username=nacos") && has("password=secret") {
        return Ok((200, format!(r#"{{"accessToken":"{TOKEN}","tokenTtl":18000}}"#)));
    }
    if !has(&format!("accessToken={TOKEN}")) {
        return Ok((403, r#"{"status":403,"error":"Forbidden"}"#.to_owned()));
    }
    // These are names of version 1, which Orana would accept.
    let is_config = path == "/nacos/v3/admin/cs/config";
    if has("namespaceId=") || (is_config && !query.contains("groupName=") && !form.contains("groupName=")) {
        return Ok((400, r#"{"code":10000,"message":"parameter missing"}"#.to_owned()));
    }
    let (status, mut response) = http::request(backend, method, target, http::FORM, form)?;
    if is_config {
        response = response.replace(CIPHERTEXT, "decrypted");
    }
    Ok((status, response))
}
