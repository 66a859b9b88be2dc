//! Sends the sequences to one server. It does not know which product that is.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use orana_core::percent;
use orana_wire::nacos::Payload;
use orana_wire::nacos::archive::{self, ArchiveForm, ArchivedConfig};
use serde_json::{Value, json};

use super::recording::Recording;
use super::routes::{RequestTemplate, RouteTable};
use super::sequence::{CaseId, Sequence, Step, Token};
use super::shape::ResponseShape;
use super::{Judge, RunSetup};
use crate::clients::admin_client::PASSWORD;
use crate::clients::http::{self, HttpResponse};
use crate::clients::nacos_connection::NacosConnection;

/// The namespace of a run with authentication.
const NAMESPACE: &str = "team";
/// Stands in for the ID of an object that does not exist.
const UNKNOWN_ID: &str = "987654321";
/// As the C++ client sends it.
const ACCEPTED_ENCODINGS: &str = "Accept-Encoding: gzip,deflate,sdch\r\n";

/// A server with an administrator whose password is [`PASSWORD`].
#[derive(Clone, Copy, Debug)]
pub struct ComparedServer {
    /// Its HTTP port on 127.0.0.1.
    pub port: u16,
    /// The name of the administrator.
    pub administrator: &'static str,
    /// The time after which a write is visible to all reads.
    pub settle_time: Duration,
    /// The number of sequences that take turns, so that their waits overlap.
    pub concurrency: usize,
}

/// Runs one sequence.
struct Session<'r> {
    server: ComparedServer,
    setup: RunSetup,
    /// `None` if authentication is off.
    token: Option<&'r str>,
    /// Held during a request. Nacos' embedded database fails some of the writes that run at once.
    turn: &'r Mutex<()>,
    /// The name of its group, service, config and namespace.
    name: String,
    connection: Option<NacosConnection>,
}

/// Runs all sequences.
///
/// # Errors
/// If the server does not respond, or refuses a request that prepares objects.
pub fn run(server: ComparedServer, setup: RunSetup, table: &RouteTable, sequences: &[Sequence]) -> Result<Recording> {
    let token = setup.has_auth.then(|| log_in(server)).transpose()?;
    let turn = Mutex::default();
    let session = |name: String| Session {
        turn: &turn,
        server,
        setup,
        token: token.as_deref(),
        name,
        connection: None,
    };
    session("background".to_owned()).create_background(table)?;
    let next = AtomicUsize::new(0);
    let work = || {
        let mut responses = Vec::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(sequence) = sequences.get(number) else {
                return anyhow::Ok(responses);
            };
            // No name is part of another one, because searches match substrings.
            responses.extend(session(format!("n{number}x")).run(sequence)?);
        }
    };
    thread::scope(|scope| {
        let workers = Vec::from_iter((0..server.concurrency).map(|_| scope.spawn(work)));
        let mut recording = Recording::default();
        for worker in workers {
            for (id, response) in worker.join().map_err(|_| anyhow!("a worker has panicked"))?? {
                ensure!(!recording.responses.contains_key(&id), "{id:?} is declared twice");
                recording.responses.insert(id, response);
            }
        }
        Ok(recording)
    })
}

fn log_in(server: ComparedServer) -> Result<String> {
    let form = format!("username={}&password={PASSWORD}", server.administrator);
    let (status, body) = http::request(server.port, "POST", "/nacos/v1/auth/login", http::FORM, &form)?;
    ensure!(status == 200, "cannot log in: {status} {body}");
    let login: Value = serde_json::from_str(&body)?;
    Ok(login["accessToken"].as_str().context("no token")?.to_owned())
}

impl Session<'_> {
    /// Creates the namespace, and objects that keep an unfiltered list from depending on the other sequences.
    fn create_background(&mut self, table: &RouteTable) -> Result<()> {
        let mut lines = vec![match self.setup.judge {
            Judge::Nacos2 => format!("POST /v2/console/namespace namespaceId={NAMESPACE} namespaceName namespaceDesc"),
            Judge::Nacos3 => {
                format!("POST /v3/admin/core/namespace namespaceId={NAMESPACE} namespaceName namespaceDesc")
            }
        }];
        for namespace in ["", NAMESPACE] {
            lines.push(format!(
                "POST /v1/ns/instance namespaceId={namespace} serviceName ip port metadata"
            ));
            lines.push(format!(
                "POST /v1/cs/configs tenant={namespace} group dataId content type"
            ));
        }
        let step = |line: &String| {
            Ok(Step {
                id: None,
                request: table.parse(line)?,
                token: Token::Valid,
                is_write: true,
            })
        };
        let steps = lines.iter().map(step).collect::<Result<_>>()?;
        self.run(&Sequence { steps }).map(drop)
    }

    fn run(&mut self, sequence: &Sequence) -> Result<Vec<(CaseId, ResponseShape)>> {
        let mut responses = Vec::new();
        let mut is_settled = true;
        for step in &sequence.steps {
            if !is_settled {
                thread::sleep(self.server.settle_time);
            }
            let response = self.send(step).with_context(|| format!("{:?}", step.id))?;
            is_settled = !step.is_write;
            match &step.id {
                Some(id) => responses.push((id.clone(), response)),
                None => ensure!(response.is_success(), "{}: {response:?}", step.request.route()),
            }
        }
        Ok(responses)
    }

    fn send(&mut self, step: &Step) -> Result<ResponseShape> {
        let token = match step.token {
            Token::Valid if step.request.target.contains("/auth/") => None,
            Token::Valid => self.token,
            Token::Wrong => Some("wrong"),
            Token::Missing => None,
        };
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        let mut request = step.request.clone();
        request.target = self.fill(&request.target)?;
        for parameter in &mut request.parameters {
            parameter.value = self.fill(&parameter.value)?;
        }
        if request.method == "gRPC" {
            return Ok(ResponseShape::of_grpc(&self.send_grpc(&request, token)?));
        }
        Ok(ResponseShape::of_http(&self.send_http(&request, token)?))
    }

    fn send_http(&self, request: &RequestTemplate, token: Option<&str>) -> Result<HttpResponse> {
        let mut headers = ACCEPTED_ENCODINGS.to_owned();
        let mut fields = Vec::new();
        let mut body = None;
        for parameter in &request.parameters {
            let value = &parameter.value;
            match (&*parameter.name, parameter.name.strip_prefix('@')) {
                (_, Some(header)) => headers += &format!("{header}: {value}\r\n"),
                ("body", _) => body = Some((http::JSON, value.clone().into_bytes())),
                ("file", _) => body = Some((http::MULTIPART, http::multipart(&[("file", &self.archive(value)?)]))),
                (name, _) => fields.push(format!("{name}={}", percent::encode(value))),
            }
        }
        if body.is_none() && matches!(&*request.method, "POST" | "PUT" | "PATCH") {
            body = Some((http::FORM, std::mem::take(&mut fields).join("&").into_bytes()));
        }
        fields.extend(token.map(|token| format!("accessToken={token}")));
        let separator = if request.target.contains('?') { '&' } else { '?' };
        let path = format!("/nacos{}{separator}{}", request.target, fields.join("&"));
        let (content_type, body) = body.unwrap_or_default();
        http::fetch(
            self.server.port,
            &request.method,
            &path,
            &(headers + content_type),
            &body,
        )
    }

    /// A ZIP file with the config of this sequence. Any `value` other than `zip` is sent as it is.
    fn archive(&self, value: &str) -> Result<Vec<u8>> {
        if value != "zip" {
            return Ok(value.into());
        }
        let config = ArchivedConfig {
            group: self.name.clone(),
            data_id: self.name.clone(),
            content: b"a=3".to_vec(),
            format: Some("properties".to_owned()),
            ..ArchivedConfig::default()
        };
        Ok(archive::zip(&archive::to_files(vec![config], ArchiveForm::New))?)
    }

    fn send_grpc(&mut self, request: &RequestTemplate, token: Option<&str>) -> Result<Payload> {
        let (kind, selector) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let parameters = request.parameters.iter().map(|one| (&*one.name, &*one.value));
        let mut body = json!({});
        for (path, value) in selector.split_once('=').into_iter().chain(parameters) {
            let field = path.split('.').fold(&mut body, field_of);
            *field = serde_json::from_str(value).unwrap_or_else(|_| value.into());
        }
        let headers = HashMap::from_iter(token.map(|token| ("accessToken".to_owned(), token.to_owned())));
        let mut payload = Payload::new(kind, body.to_string(), headers);
        payload.metadata.get_or_insert_default().client_ip = "127.0.0.1".to_owned();
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => NacosConnection::open_as(self.server.port, "127.0.0.1", &[])?,
        };
        self.connection.insert(connection).exchange(&payload)
    }

    /// Replaces the placeholders.
    fn fill(&self, template: &str) -> Result<String> {
        let tenant = if self.setup.has_auth { NAMESPACE } else { "" };
        let mut text = template
            .replace("$namespace", if tenant.is_empty() { "public" } else { tenant })
            .replace("$name", &self.name)
            .replace("$tenant", tenant)
            .replace("$user", self.server.administrator)
            .replace("$password", PASSWORD)
            .replace("$port", &self.instance_port());
        let [config, history] = match self.setup.judge {
            Judge::Nacos2 => ["/v1/cs/configs?show=all", "/v2/cs/history/list?pageNo=1"],
            Judge::Nacos3 => ["/v3/admin/cs/config?", "/v3/admin/cs/history/list?pageNo=1"],
        };
        for (placeholder, target) in [("$configId", config), ("$historyId", history)] {
            if text.contains(placeholder) {
                text = text.replace(placeholder, &self.look_up_id(target, tenant)?);
            }
        }
        Ok(text)
    }

    /// Nacos treats all HTTP registrations at one address as one client, so each sequence has a port of its own.
    fn instance_port(&self) -> String {
        format!("1{}", self.name.trim_matches(char::is_alphabetic))
    }

    /// The ID that the server has given to the config of this sequence, or to its latest history entry.
    fn look_up_id(&self, target: &str, tenant: &str) -> Result<String> {
        let name = &self.name;
        let request = RequestTemplate {
            method: "GET".to_owned(),
            target: format!(
                "{target}&tenant={tenant}&namespaceId={tenant}&group={name}&groupName={name}&dataId={name}"
            ),
            parameters: Vec::new(),
        };
        let found: Value = serde_json::from_slice(&self.send_http(&request, self.token)?.body).unwrap_or_default();
        let mut ids = ["/id", "/data/id", "/data/pageItems/0/id"]
            .into_iter()
            .filter_map(|at| found.pointer(at));
        Ok(ids
            .next()
            .map_or(UNKNOWN_ID.to_owned(), |id| id.to_string().replace('"', "")))
    }
}

/// The field of an object, or with the name `0` the only item of an array. It is created if necessary.
fn field_of<'v>(parent: &'v mut Value, name: &str) -> &'v mut Value {
    if name != "0" {
        return &mut parent[name];
    }
    if parent.is_null() {
        *parent = json!([null]);
    }
    &mut parent[0]
}
