//! Tests the instance API of a running server, and `orana instance`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Output, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::Signal;

use crate::running::{Server, send_signal};

/// Sends a request on its own connection. Returns the status and the response.
fn send(server: &Server, request: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(server.address("http")).expect("the server listens");
    let (line, rest) = request.split_once('\n').expect("a request line");
    let head = format!("{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
    stream.write_all((head + rest).as_bytes()).expect("the server reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    (status.expect("a status"), response)
}

fn with_body(body: &str) -> String {
    format!("POST /v1/instances\nContent-Length: {}\r\n\r\n{body}", body.len())
}

#[test]
fn wrong_requests_are_rejected_with_the_name_of_the_field() {
    let server = Server::start("http_errors", &["--http", "127.0.0.1:0"]);
    for (request, status, field) in [
        (with_body("{}"), 422, "service"),
        (with_body(r#"{"service":"a","address":"b"}"#), 422, "address"),
        (with_body(r#"{"service":"a/b","address":"b:1"}"#), 422, "service"),
        (with_body("{"), 400, ""),
        ("GET /v1/instances/a?wait=soon\n\r\n".into(), 422, "wait"),
        ("GET /v1/instances/a?revision=x\n\r\n".into(), 422, "revision"),
        ("GET /v1/instances/%FF\n\r\n".into(), 422, "service"),
        ("GET /v1/events\n\r\n".into(), 422, "topics"),
        ("PUT /v1/instances/a/%2F/lease\n\r\n".into(), 422, "id"),
        ("PUT /v1/instances/a/b/lease\n\r\n".into(), 404, ""),
        ("DELETE /v1/instances/a/b\n\r\n".into(), 404, ""),
        ("PATCH /v1/instances\n\r\n".into(), 405, ""),
        (with_body(&" ".repeat(1_100_000)), 413, ""),
    ] {
        let (actual, response) = send(&server, &request);
        let start = &request[..request.len().min(80)];
        assert_eq!(actual, status, "{start}: {response}");
        assert!(
            response.contains("content-type: application/problem+json"),
            "{start}: {response}"
        );
        let expected = format!("\"field\":\"{field}\"");
        assert_eq!(response.contains(&expected), !field.is_empty(), "{start}: {response}");
    }
    let part = format!("10000\r\n{}\r\n", " ".repeat(0x10000));
    let chunks = format!(
        "POST /v1/instances\nTransfer-Encoding: chunked\r\n\r\n{}0\r\n\r\n",
        part.repeat(17)
    );
    assert_eq!(send(&server, &chunks).0, 413);
    let body = r#"{"service":"a","address":"b:1"}"#;
    let from_page = with_body(body).replace('\n', "\nOrigin: http://evil.example.com\r\n");
    assert_eq!(send(&server, &from_page).0, 403);
}

#[test]
fn names_can_contain_any_character_that_a_path_can() {
    let server = Server::start("http_names", &["--http", "127.0.0.1:0"]);
    for (name, encoded) in [
        ("DEFAULT@@a:b", "DEFAULT@@a:b"),
        ("100%", "100%25"),
        ("a b+c?", "a%20b%2Bc%3F"),
        ("日本", "%E6%97%A5%E6%9C%AC"),
        (&"x".repeat(1000), &"x".repeat(1000)),
    ] {
        let body = format!(r#"{{"service":"{name}","id":"{name}","address":"h:1"}}"#);
        let (status, response) = send(&server, &with_body(&body));
        assert_eq!(status, 201, "{response}");
        assert!(
            response.contains(&format!("location: /v1/instances/{encoded}/{encoded}\r\n")),
            "{response}"
        );
        let (status, response) = send(&server, &format!("GET /v1/instances/{encoded}\n\r\n"));
        assert!(
            status == 200 && response.contains(&format!(r#""id":"{name}""#)),
            "{response}"
        );
        assert_eq!(
            send(&server, &format!("PUT /v1/instances/{encoded}/{encoded}/lease\n\r\n")).0,
            204
        );
        assert_eq!(
            send(&server, &format!("DELETE /v1/instances/{encoded}/{encoded}\n\r\n")).0,
            204
        );
    }
}

#[test]
fn requests_wait_for_the_next_change() {
    let server = Server::start("http_wait", &["--http", "127.0.0.1:0"]);
    let get = |rest: &str| send(&server, &format!("GET /v1/instances/shop{rest}"));
    let revision = |response: &str| -> i64 {
        let (_, rest) = response.split_once("\"revision\":").expect("a list");
        rest.split(',')
            .next()
            .and_then(|number| number.parse().ok())
            .expect("a number")
    };
    let register = |service: &str, weight: u8| {
        let body = format!(r#"{{"service":"{service}","address":"h:1","weight":{weight}}}"#);
        let status = send(&server, &with_body(&body)).0;
        assert!(status == 201 || status == 200);
    };
    assert!(
        get("\n\r\n")
            .1
            .ends_with(r#"{"service":"shop","revision":0,"known":false,"instances":[]}"#)
    );
    register("shop", 1);
    let first = revision(&get("\n\r\n").1);
    assert_eq!(get(&format!("\nIf-None-Match: W/\"{first}\"\r\n\r\n")).0, 304);
    // Neither of them is a change.
    register("shop", 1);
    register("cart", 1);
    assert_eq!(get(&format!("?revision={first}&wait=100ms\n\r\n")).0, 304);
    let (status, response) = thread::scope(|scope| {
        let waiting = scope.spawn(|| get(&format!("?revision={first}&wait=60s\n\r\n")));
        thread::sleep(Duration::from_millis(100));
        register("shop", 2);
        waiting.join().expect("a response")
    });
    assert!(status == 200 && revision(&response) > first, "{response}");
    // The number is from another server.
    assert_eq!(get("?revision=999999999&wait=60s\n\r\n").0, 200);
}

#[test]
fn events_continue_after_the_last_one() {
    let server = Server::start("http_events", &["--http", "127.0.0.1:0"]);
    let events = |last: &str| {
        let mut stream = TcpStream::connect(server.address("http")).expect("the server listens");
        let target = "/v1/events?topics=service:a%2Cservice:b";
        let head = format!("GET {target} HTTP/1.1\r\nHost: localhost\r\n{last}\r\n");
        stream.write_all(head.as_bytes()).expect("the server reads");
        let lines = BufReader::new(stream).lines().map(|line| line.expect("text"));
        lines.filter(|line| line.starts_with("id: ") || line.starts_with("data: "))
    };
    let register = |service: &str, port: u16| {
        let body = format!(r#"{{"service":"{service}","address":"h:{port}"}}"#);
        assert_eq!(send(&server, &with_body(&body)).0, 201);
    };
    register("a", 1);
    let mut first = events("");
    // An unknown service has the revision 0.
    assert_eq!(first.next().as_deref(), Some("id: 0"));
    assert!(
        first
            .next()
            .is_some_and(|line| line.contains(r#""service":"b","revision":0,"known":false"#))
    );
    let last = first.next().expect("an id");
    assert!(first.next().is_some_and(|line| line.contains("h:1")));
    register("b", 2);
    assert!(first.nth(1).is_some_and(|line| line.contains("h:2")));
    let mut second = events(&format!("Last-Event-{}\r\n", last.replace("id", "ID")));
    assert!(
        second.nth(1).is_some_and(|line| line.contains("h:2")),
        "only the change of `b`"
    );
    register("a", 3);
    for events in [&mut first, &mut second] {
        assert!(
            events
                .nth(1)
                .is_some_and(|line| line.contains("h:1") && line.contains("h:3"))
        );
    }
    // `a` has changed since, so it could have sent this id before `b` did.
    let id_of_b = events("").next().expect("an id");
    let mut third = events(&format!("Last-Event-{}\r\n", id_of_b.replace("id", "ID")));
    assert_eq!(third.next(), Some(id_of_b));
}

fn orana(server: &Server, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_orana"));
    command
        .arg("instance")
        .args(arguments)
        .args(["--server", server.address("http")]);
    command
}

fn output(server: &Server, arguments: &[&str]) -> (Option<i32>, String) {
    let Output { status, stdout, .. } = orana(server, arguments).output().expect("the binary runs");
    (status.code(), String::from_utf8(stdout).expect("text"))
}

#[test]
fn a_registration_lasts_as_long_as_its_command() {
    let server = Server::start("http_command", &["--http", "127.0.0.1:0"]);
    assert_eq!(output(&server, &["list", "shop"]).0, Some(3), "an unknown service");
    let mut watching = orana(&server, &["watch", "shop", "-o", "wide"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the binary runs");
    let mut lines = BufReader::new(watching.stdout.take().expect("an output")).lines();
    let mut next_line = || lines.next().expect("a line").expect("text");

    let arguments = [
        "register",
        "shop",
        "10.0.0.5:8080",
        "--ttl",
        "3s",
        "--metadata",
        "zone=a",
    ];
    let registering = orana(&server, &arguments).spawn().expect("the binary runs");
    let mut registering = Stopped(registering);
    let added = next_line();
    assert!(
        added.contains("+ providers  10.0.0.5:8080") && added.contains("zone=a"),
        "{added}"
    );
    // Longer than it exists without a renewal.
    thread::sleep(Duration::from_secs(5));
    let (code, list) = output(&server, &["list", "shop", "-o", "wide"]);
    assert_eq!(code, Some(0));
    assert!(list.contains("10.0.0.5:8080") && list.contains("zone=a"), "{list}");
    registering.stop();
    assert!(next_line().contains("- providers"));

    assert_eq!(
        output(&server, &["register", "shop", "h:1", "--ttl", "3s", "--once"]).1,
        "registered `h:1` of service `shop` in namespace `public`\n"
    );
    assert_eq!(output(&server, &["renew", "shop", "h:1"]).0, Some(0));
    assert!(next_line().contains("+ providers"));
    assert!(next_line().contains("- providers"), "it is not renewed");
    assert_eq!(output(&server, &["renew", "shop", "h:1"]).0, Some(3));
    assert_eq!(output(&server, &["register", "shop", "h"]).0, Some(2));
    watching.kill().expect("it runs");
    watching.wait().expect("it ends");
}

/// Ends with SIGTERM.
struct Stopped(std::process::Child);

impl Stopped {
    fn stop(&mut self) {
        send_signal(&self.0, Signal::TERM);
        assert!(self.0.wait().expect("its status").success());
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
