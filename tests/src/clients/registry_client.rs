//! A client of `RegistryService` of Dubbo that a test controls step by step. It registers, subscribes
//! and receives callbacks like an application of Dubbo 2.7 or 2.6, and can also misbehave.

use std::{
    collections::{BTreeMap, VecDeque},
    io::{ErrorKind, Read, Write},
    net::{Ipv4Addr, TcpStream},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use bytes::BytesMut;
use orana_core::ServiceUrl;
use orana_wire::{
    dubbo::{
        FrameDecoder, FrameDirection, FrameHeader, FrameStep, InvocationHead, JavaPackage, ParameterDescriptor,
        ResponseStatus,
        event::put_heartbeat_response,
        frame::put_frame,
        url::{DecodedUrlList, UrlObject},
    },
    hessian::{Decoder, FromHessian, ToHessian, Value, from_value, java::Throwable},
};

/// Limit for a response.
const WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum length of a received frame.
const MAX_FRAME_BYTES: usize = 64 << 20;

/// One connection to a registry.
#[derive(Debug)]
pub struct DubboRegistryClient {
    stream: TcpStream,
    held: BytesMut,
    package: JavaPackage,
    interface: &'static str,
    next: i64,
    notifications: VecDeque<NotifiedList>,
}

/// A list that the registry has pushed.
#[derive(Debug, Clone)]
pub struct NotifiedList {
    /// The number of the listener.
    pub listener: i32,
    /// All URLs of the list.
    pub urls: Vec<ServiceUrl>,
}

impl NotifiedList {
    /// The sorted ports of the registered URLs.
    pub fn ports(&self) -> Vec<u16> {
        let registered = self.urls.iter().filter(|url| url.protocol() != Some("empty"));
        let mut ports: Vec<u16> = registered.filter_map(ServiceUrl::port).collect();
        ports.sort_unstable();
        ports
    }
}

impl DubboRegistryClient {
    /// Connects as a client with classes of this package.
    pub fn connect(port: u16, package: JavaPackage) -> Result<DubboRegistryClient> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        stream.set_nodelay(true)?;
        Ok(DubboRegistryClient {
            stream,
            held: BytesMut::new(),
            package,
            interface: package.registry_service(),
            next: 1,
            notifications: VecDeque::new(),
        })
    }

    /// Sends one `count://` URL to the monitor at this port, whose calls have the same form.
    pub fn report_calls(port: u16, url: &str) -> Result<()> {
        let mut client = DubboRegistryClient::connect(port, JavaPackage::Apache)?;
        client.interface = "org.apache.dubbo.monitor.MonitorService";
        client.call("collect", url, None).map(drop)
    }

    /// Registers a URL and waits for the response.
    pub fn register(&mut self, url: &str) -> Result<()> {
        self.call("register", url, None).map(drop)
    }

    /// Unregisters a URL and waits for the response.
    pub fn unregister(&mut self, url: &str) -> Result<()> {
        self.call("unregister", url, None).map(drop)
    }

    /// Subscribes with this listener number and waits for the response. Notifications that arrive
    /// earlier are kept.
    pub fn subscribe(&mut self, url: &str, listener: i32) -> Result<()> {
        self.call("subscribe", url, Some(listener)).map(drop)
    }

    /// Unsubscribes and waits for the response.
    pub fn unsubscribe(&mut self, url: &str, listener: i32) -> Result<()> {
        self.call("unsubscribe", url, Some(listener)).map(drop)
    }

    /// The registered URLs that match.
    pub fn lookup(&mut self, url: &str) -> Result<Vec<ServiceUrl>> {
        urls_of(&self.call("lookup", url, None)?)
    }

    /// Registers many URLs concurrently and waits for all responses.
    pub fn register_all(&mut self, urls: &[String]) -> Result<()> {
        for part in urls.chunks(500) {
            let mut waiting = Vec::new();
            for url in part {
                waiting.push(self.send_request("register", url, None)?);
            }
            while !waiting.is_empty() {
                let (id, response) = self.next_response(WAIT_TIMEOUT)?;
                response?;
                waiting.retain(|waits| *waits != id);
            }
        }
        Ok(())
    }

    /// The next notification.
    pub fn next_notification(&mut self, timeout: Duration) -> Result<NotifiedList> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(notification) = self.notifications.pop_front() {
                return Ok(notification);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            ensure!(!left.is_zero(), "no notification within {timeout:?}");
            if let Some((id, _)) = self.handle_frame(left)? {
                bail!("an unexpected response to {id}");
            }
        }
    }

    /// Waits for a notification that meets `expected`.
    pub fn wait_notification(
        &mut self,
        timeout: Duration,
        expected: impl Fn(&NotifiedList) -> bool,
    ) -> Result<NotifiedList> {
        let deadline = Instant::now() + timeout;
        let mut last = None;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let notification = self
                .next_notification(left)
                .with_context(|| format!("last notification: {last:?}"))?;
            if expected(&notification) {
                return Ok(notification);
            }
            last = Some(notification);
        }
    }

    /// Discards all received notifications.
    pub fn clear_notifications(&mut self) {
        self.notifications.clear();
    }

    /// Sends a request without waiting. Returns its id.
    pub fn send_request(&mut self, method: &str, url: &str, listener: Option<i32>) -> Result<i64> {
        let url = ServiceUrl::parse(url)?;
        let package = self.package;
        let mut types = vec![package.url_class()];
        let mut attachments = BTreeMap::from([("path", self.interface.to_owned())]);
        if let Some(listener) = listener {
            types.push(package.notify_listener());
            attachments.insert("sys_callback_arg-1", listener.to_string());
        }
        let descriptor = ParameterDescriptor::from_java_names(types);
        let head = InvocationHead::new(self.interface, None, method, descriptor);
        let id = self.next;
        self.next += 1;
        let mut out = BytesMut::new();
        let mut written = Ok(());
        put_frame(&FrameHeader::request(id, true), &mut out, |out| {
            head.write(out);
            written = UrlObject { url: &url, package }.to_hessian(out).and_then(|()| {
                if listener.is_some() {
                    out.null();
                }
                attachments.to_hessian(out)
            });
        });
        written?;
        self.stream.write_all(&out)?;
        Ok(id)
    }

    fn call(&mut self, method: &str, url: &str, listener: Option<i32>) -> Result<Value> {
        let asked = self.send_request(method, url, listener)?;
        loop {
            let (id, response) = self.next_response(WAIT_TIMEOUT)?;
            if id == asked {
                return response;
            }
        }
    }

    /// The next response.
    fn next_response(&mut self, timeout: Duration) -> Result<(i64, Result<Value>)> {
        let deadline = Instant::now() + timeout;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            ensure!(!left.is_zero(), "no response within {timeout:?}");
            if let Some(response) = self.handle_frame(left)? {
                return Ok(response);
            }
        }
    }

    /// Handles one frame. Returns `Some` if it is a response.
    fn handle_frame(&mut self, timeout: Duration) -> Result<Option<(i64, Result<Value>)>> {
        let Some((header, body)) = self.frame(timeout)? else {
            return Ok(None);
        };
        let mut out = BytesMut::new();
        match header.direction {
            _ if header.event => {
                if header.needs_response() {
                    put_heartbeat_response(&header, &body, &mut out);
                }
            }
            FrameDirection::Response { status } if !status.is_ok() => {
                let text = orana_wire::dubbo::response::error_text(&header, &body);
                let rejected = anyhow::anyhow!("status {}: {}", status.0, text.unwrap_or_default());
                return Ok(Some((header.id, Err(rejected))));
            }
            FrameDirection::Response { .. } => {
                let mut input = Decoder::new(&body);
                let response = match input.integer()? {
                    0 | 3 => {
                        let thrown = Throwable::from_hessian(&mut input)?;
                        Err(anyhow::anyhow!("{}", thrown.message.unwrap_or_default()))
                    }
                    1 | 4 => Ok(input.value()?),
                    _ => Ok(Value::Null),
                };
                return Ok(Some((header.id, response)));
            }
            FrameDirection::Request { .. } => {
                let mut input = Decoder::new(&body);
                let head = InvocationHead::read(&mut input)?;
                ensure!(head.method == "notify", "unexpected callback `{}`", head.method);
                let (list, attachments) = (input.value()?, input.value()?);
                let listener = attachments.get("callback.service.instid").and_then(Value::as_text);
                let listener = listener.context("missing listener number")?.parse()?;
                let urls = urls_of(&list)?;
                self.notifications.push_back(NotifiedList { listener, urls });
                // The result kind of a method without a result.
                put_frame(&FrameHeader::response(header.id, ResponseStatus::OK), &mut out, |out| {
                    out.int(2)
                });
            }
        }
        self.stream.write_all(&out)?;
        Ok(None)
    }

    /// The next frame, or `None` after `timeout`.
    fn frame(&mut self, timeout: Duration) -> Result<Option<(FrameHeader, Vec<u8>)>> {
        self.stream
            .set_read_timeout(Some(timeout.max(Duration::from_millis(1))))?;
        let mut chunk = vec![0; 256 << 10];
        loop {
            let mut frames = FrameDecoder::new(MAX_FRAME_BYTES);
            if let FrameStep::Frame { header, body, consumed } = frames.next(&self.held)? {
                let body = body.to_vec();
                let _ = self.held.split_to(consumed);
                return Ok(Some((header, body)));
            }
            match self.stream.read(&mut chunk) {
                Ok(0) => bail!("the registry has closed the connection"),
                Ok(count) => self.held.extend_from_slice(chunk.get(..count).unwrap_or_default()),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
    }
}

fn urls_of(list: &Value) -> Result<Vec<ServiceUrl>> {
    let list: DecodedUrlList = from_value(list)?;
    let invalid = list.first_skipped;
    ensure!(invalid.is_none(), "an entry of the list is not a URL: {invalid:?}");
    Ok(list.urls)
}
