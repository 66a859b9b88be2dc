//! Tests `orana cluster` and `orana certificate create` with three servers.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use crate::running::{Server, WAIT_LIMIT, free_address};
use crate::scripted::orana;

/// Runs `orana cluster` against this server.
fn cluster(server: &Server, arguments: &[&str]) -> (i32, String, String) {
    orana(&[&["cluster", "--server", server.address("http")], arguments].concat())
}

fn document(server: &Server) -> Value {
    let (code, out, error) = cluster(server, &["-o", "json"]);
    assert_eq!(code, 0, "{error}");
    serde_json::from_str(&out).expect("a document")
}

/// Waits until the document satisfies a condition, and returns it.
fn wait_for(server: &Server, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let start = Instant::now();
    loop {
        let document = document(server);
        if is_so(&document) {
            return document;
        }
        assert!(start.elapsed() < WAIT_LIMIT, "not {what}: {document}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// The peer address of a server.
fn own_address(server: &Server) -> String {
    let document = document(server);
    let mut members = members(&document).iter();
    let own = members.find(|member| member["id"] == document["member"]);
    own.and_then(|own| own["address"].as_str())
        .expect("an address")
        .to_owned()
}

fn members(document: &Value) -> &[Value] {
    document["members"].as_array().expect("a list")
}

fn member_at<'a>(document: &'a Value, address: &str) -> &'a Value {
    let mut members = members(document).iter();
    members.find(|member| member["address"] == address).expect("a member")
}

#[test]
fn a_server_with_data_of_its_own_does_not_serve_beside_another_cluster() {
    let data = ["grown", "foreign"].map(|name| {
        drop(Server::start(name, &["--http", "off"]));
        PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
    });
    let settings = ["--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"];
    let grown = Server::start_with_data(&data[0], &settings);
    wait_for(&grown, "announced", |document| document["members"][0]["address"] != "");
    let address = own_address(&grown);
    let joining = [&settings[..], &["--join", &address]].concat();

    // The other cluster does not answer during the start.
    grown.signal(Signal::STOP);
    let foreign = Server::start_with_data(&data[1], &joining);
    grown.signal(Signal::CONT);
    let start = Instant::now();
    while !orana(&["status", "--check", "ready", "--server", foreign.address("http")])
        .2
        .contains("belongs to cluster")
    {
        assert!(start.elapsed() < WAIT_LIMIT, "two clusters serve clients");
        thread::sleep(Duration::from_millis(200));
    }
    drop(foreign);

    let command = [
        "server",
        "--zookeeper",
        "off",
        "--nacos",
        "off",
        "--eureka",
        "off",
        "--data",
        data[1].to_str().expect("text"),
    ];
    let (code, _, error) = orana(&[&command[..], &joining].concat());
    assert!(code == 1 && error.contains("belongs to cluster"), "{error}");

    let _empty = Server::start("grown-second", &joining);
    wait_for(&grown, "joined", |document| members(document).len() == 2);
}

#[test]
fn the_peer_port_rejects_connections_until_the_state_is_loaded() {
    let previous = Server::start("late-port", &["--http", "off"]);
    let data = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("late-port");
    let (peer, http) = (free_address(), free_address());
    thread::scope(|scope| {
        // This server waits for the lock of the data directory.
        let starting = scope.spawn(|| Server::start_with_data(&data, &["--peer", &peer, "--http", &http]));
        while orana(&["status", "--check", "live", "--server", &http]).0 != 0 {
            assert!(!starting.is_finished(), "the server has ended");
            thread::sleep(Duration::from_millis(20));
        }
        assert!(TcpStream::connect(&peer).is_err());
        drop(previous);
        let _started = starting.join().expect("a server");
        assert!(TcpStream::connect(&peer).is_ok());
    });
}

#[test]
fn members_are_listed_transferred_removed_and_added() {
    let mut servers = Server::start_cluster("cluster", 3, &["--http", "127.0.0.1:0"]);
    let addresses: Vec<String> = servers.iter().map(own_address).collect();
    for server in &servers {
        let document = wait_for(server, "complete", |document| {
            members(document)
                .iter()
                .all(|member| member["reachable"] == true && member["version"].is_string())
        });
        assert_eq!(members(&document).len(), 3);
        for member in members(&document) {
            assert_eq!(member["connections"], 0, "{member}");
            assert!(member["disk"]["free"].as_u64() > Some(0), "{member}");
        }
        assert_eq!(
            document["leader"],
            wait_for(&servers[0], "led", |document| document["leader"].is_string())["leader"]
        );
    }
    let (code, table, error) = cluster(&servers[0], &[]);
    assert_eq!((code, error.as_str()), (0, ""));
    assert!(table.starts_with("MEMBER ") && table.lines().count() == 4, "{table}");
    assert!(
        table.lines().skip(1).all(|row| row.trim_end().ends_with("iB free")),
        "{table}"
    );

    // Leadership, by address and by id, through any member.
    for (next, address) in addresses.iter().enumerate() {
        let asked = &servers[(next + 1) % 3];
        let (code, out, error) = cluster(asked, &["transfer-leader", address]);
        assert_eq!(code, 0, "{error}");
        assert!(out.ends_with(&format!("at {address} leads\n")), "{out}");
        let id = member_at(&document(asked), address)["id"].clone();
        for server in [&servers[next], asked] {
            wait_for(server, "led by the next member", |document| document["leader"] == id);
        }
        let id = id.as_str().expect("text");
        assert_eq!(
            cluster(asked, &["transfer-leader", &id[..id.len() - 1]]).0,
            0,
            "it leads already"
        );
    }

    let (code, _, error) = cluster(&servers[0], &["remove-member", "nothing"]);
    assert_eq!(code, 3);
    assert!(error.contains("`orana cluster` lists the members"), "{error}");

    // The third server leads and is lost. Without it, no other member may be removed, from the first moment.
    drop(servers.pop());
    let lost = &addresses[2];
    let (code, _, error) = cluster(&servers[0], &["remove-member", &addresses[1]]);
    assert_eq!(code, 1, "{error}");
    wait_for(&servers[0], "led by another member", |document| {
        document["leader"].is_string() && member_at(document, lost)["reachable"] == false
    });
    let (code, _, error) = cluster(&servers[0], &["remove-member", &addresses[1]]);
    assert_eq!(code, 1);
    assert!(error.contains("only 1 of 2 voters would be reachable"), "{error}");
    let (code, _, error) = cluster(&servers[0], &["add-member", lost]);
    assert!(code == 1 && error.contains("is not reachable"), "{error}");
    let (code, _, error) = cluster(&servers[0], &["transfer-leader", lost]);
    assert_eq!(code, 1);
    assert!(error.contains("cannot become leader"), "{error}");
    let (code, out, error) = cluster(&servers[1], &["remove-member", lost, "-o", "json"]);
    assert_eq!(code, 0, "{error}");
    let after: Value = serde_json::from_str(&out).expect("a document");
    assert_eq!(members(&after).len(), 2);

    // The printed command line starts a further member.
    let fourth = &free_address();
    let (code, text, error) = cluster(&servers[0], &["add-member", fourth]);
    assert_eq!(code, 0, "{error}");
    let line = text.lines().last().expect("a command line").trim();
    let options: Vec<&str> = line
        .strip_prefix("orana server ")
        .expect("a command")
        .split(' ')
        .collect();
    let added = Server::start("cluster-added", &[&options[..], &["--http", "127.0.0.1:0"]].concat());
    let (code, text, error) = cluster(&servers[1], &["add-member", fourth]);
    assert!(
        code == 0 && text.contains(&format!("at {fourth} is a voter")),
        "{text}{error}"
    );
    assert_eq!(member_at(&document(&servers[1]), fourth)["role"], "follower");
    assert_eq!(cluster(&servers[1], &["add-member", "no-port"]).0, 2);
    let joined = wait_for(&added, "a voter, and all are reachable", |document| {
        let mut members = members(document).iter();
        document["leader"].is_string()
            && member_at(document, fourth)["role"] == "follower"
            && members.all(|member| member["reachable"] == true)
    });

    // The leader can be removed as well.
    let leader = joined["leader"].clone();
    let (code, _, error) = cluster(&added, &["remove-member", leader.as_str().expect("text")]);
    assert_eq!(code, 0, "{error}");
    let after = wait_for(&added, "led by another member", |document| {
        document["leader"].is_string() && document["leader"] != leader
    });
    assert_eq!(members(&after).len(), 2);
}

#[test]
fn a_lost_member_is_replaced_in_one_step() {
    let settings = ["--http", "127.0.0.1:0"];
    let mut servers = Server::start_cluster("replace", 3, &settings);
    let addresses: Vec<String> = servers.iter().map(own_address).collect();
    let (lost, new) = (&addresses[2], &free_address());
    drop(servers.pop());
    let joining = ["--peer", new, "--join", &addresses[0]];
    let added = Server::start("replace-new", &[&joining[..], &settings].concat());
    wait_for(&servers[0], "joined", |document| {
        let is_new = |member: &Value| member["address"] == **new && member["role"] != "learner";
        members(document).iter().any(is_new)
    });
    // A voter keeps its vote.
    let (code, out, error) = cluster(&servers[0], &["promote-member", new]);
    assert!(code == 0 && out.contains("is a voter"), "{out}{error}");

    let (code, _, error) = cluster(&servers[0], &["replace-member", new, lost]);
    assert!(code == 1 && error.contains("specify the old member first"), "{error}");
    let (code, out, error) = cluster(&servers[0], &["replace-member", lost, new]);
    assert!(code == 0 && out.contains("has replaced"), "{out}{error}");
    let after = wait_for(&added, "three members", |document| members(document).len() == 3);
    assert!(
        members(&after).iter().all(|member| member["address"] != **lost),
        "{after}"
    );
}

#[test]
fn a_server_alone_lists_itself_and_rejects_pages_of_other_sites() {
    let server = Server::start("cluster-alone", &["--http", "127.0.0.1:0"]);
    let document = document(&server);
    assert_eq!((members(&document).len(), &document["cluster"]), (1, &Value::Null));
    let id = members(&document)[0]["id"].as_str().expect("text");
    let (code, _, error) = cluster(&server, &["remove-member", id]);
    assert_eq!(code, 1);
    assert!(error.contains("is the only voter"), "{error}");
    assert_eq!(cluster(&server, &["add-member", "127.0.0.1:7711"]).0, 1);

    let post = |body: &str, headers: &str| {
        let address = server.address("http");
        let mut stream = TcpStream::connect(address).expect("the server listens");
        let request = format!(
            "POST /v1/cluster/remove HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {}\r\n{headers}\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).expect("the server reads");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        response.split(' ').nth(1).expect("a status").to_owned()
    };
    let (body, json) = (r#"{"member":"9"}"#, "Content-Type: application/json\r\n");
    assert_eq!(post(body, json), "409");
    assert_eq!(post(r#"{"member":"x"}"#, json), "400");
    // A page can send a form to any address, but not JSON.
    assert_eq!(post(body, "Content-Type: text/plain\r\n"), "415");
    assert_eq!(post(body, &format!("{json}Origin: http://evil.example.com\r\n")), "403");
}

#[test]
fn a_cluster_forms_with_created_certificates() {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("certificates");
    let _ = fs::remove_dir_all(&directory);
    let out = directory.to_str().expect("text");
    let (code, text, error) = orana(&["certificate", "create", "--for", "a,b.example.com", "--out", out]);
    assert_eq!(code, 0, "{error}");
    assert!(text.contains(&format!("{out}/b.example.com")) && text.contains(&format!("`{out}/authority` stays here")));
    // The authority signs further certificates.
    let (code, _, error) = orana(&["certificate", "create", "--for", "10.0.0.3", "--out", out]);
    assert_eq!(code, 0, "{error}");
    let key = fs::metadata(directory.join("authority/ca-key.pem")).expect("a key");
    assert_eq!(key.permissions().mode() & 0o777, 0o600);
    assert!(!directory.join("a/ca-key.pem").exists());
    // An existing key is not replaced, and an invalid name creates nothing.
    assert_eq!(orana(&["certificate", "create", "--for", "a", "--out", out]).0, 1);
    assert_eq!(orana(&["certificate", "create", "--for", "c,../d", "--out", out]).0, 2);
    assert!(!directory.join("c").exists());

    let settings = [
        "--http",
        "127.0.0.1:0",
        "--certificates",
        &format!("{out}/b.example.com"),
    ];
    let mut servers = Server::start_cluster("cluster-encrypted", 3, &settings);
    let document = wait_for(&servers[0], "complete", |document| {
        members(document).iter().all(|member| member["reachable"] == true)
    });
    assert_eq!(members(&document).len(), 3);
    for mut server in servers.drain(..) {
        server.signal(Signal::TERM);
        assert!(server.ends().success());
    }
}
