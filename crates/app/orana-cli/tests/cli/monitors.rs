//! Tests the interfaces for monitoring a running server: the admin HTTP API and the four-letter words.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use orana_wire::zookeeper::request::{CreateRequest, PathAndWatch};
use orana_wire::zookeeper::{Acl, ClientRequest, ConnectRequest, ConnectResponse};

use crate::running::{Server, WAIT_LIMIT, eventually, free_address};

/// Sends `text` and reads until the server closes the connection.
fn exchange(address: &str, text: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("the server listens");
    stream.set_read_timeout(Some(WAIT_LIMIT)).expect("a timeout");
    stream.write_all(text.as_bytes()).expect("the server reads");
    let mut response = String::new();
    stream
        .read_to_string(&mut response)
        .expect("a response until the end of the connection");
    response
}

/// Returns the status code and the body.
fn get(server: &Server, path: &str) -> (String, String) {
    get_from(server.address("http"), path)
}

fn get_from(address: &str, path: &str) -> (String, String) {
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    let response = exchange(address, &request);
    let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
    let status = head.split(' ').nth(1).expect("a status");
    (status.to_owned(), body.to_owned())
}

/// Sends a frame and returns the body of the next one.
fn exchange_frame(stream: &mut TcpStream, out: &BytesMut) -> Vec<u8> {
    stream.write_all(out).expect("the server reads");
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("a response");
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body).expect("a whole answer");
    body
}

/// Opens a session. Also returns its id.
fn connect(server: &Server) -> (TcpStream, i64) {
    let mut stream = TcpStream::connect(server.address("zookeeper")).expect("the server listens");
    stream.set_read_timeout(Some(WAIT_LIMIT)).expect("a timeout");
    let mut hello = BytesMut::new();
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: 0,
        timeout_ms: 30_000,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(false),
    }
    .encode(&mut hello);
    let granted = exchange_frame(&mut stream, &hello);
    let id = ConnectResponse::decode(&granted).expect("a session").session_id;
    (stream, id)
}

/// Opens a session that owns `/mine` and watches it. Also returns its id in hexadecimal.
fn session(server: &Server) -> (TcpStream, String) {
    let (mut stream, id) = connect(server);
    let requests = [
        ClientRequest::Create(CreateRequest {
            path: Some("/mine".into()),
            data: None,
            acl: Some(vec![Acl::new(31, "world", "anyone")]),
            flags: 1,
            ttl: None,
        }),
        ClientRequest::GetData(PathAndWatch {
            path: Some("/mine".into()),
            watch: true,
        }),
    ];
    for (xid, request) in (1..).zip(&requests) {
        let mut out = BytesMut::new();
        request.encode(xid, &mut out);
        let response = exchange_frame(&mut stream, &out);
        assert_eq!(response.get(12..16), Some(&[0; 4][..]), "{request:?} was rejected");
    }
    (stream, format!("0x{id:x}"))
}

#[test]
fn health_status_and_services_are_served_after_the_ready_line() {
    let server = Server::start("monitors-admin", &["--http", "127.0.0.1:0"]);
    assert_eq!(get(&server, "/health/live"), ("200".into(), "live\n".into()));
    assert_eq!(get(&server, "/health/ready"), ("200".into(), "ready\n".into()));
    assert_eq!(get(&server, "/health/writable"), ("200".into(), "writable\n".into()));
    let (code, body) = get(&server, "/v1/status");
    let status: serde_json::Value = serde_json::from_str(&body).expect("a document");
    assert_eq!(code, "200");
    for field in [
        "version", "role", "index", "leases", "nodes", "watches", "bytes", "disk",
    ] {
        assert!(!status[field].is_null(), "{field} is missing in {body}");
    }
    let (code, body) = get(&server, "/v1/services?page=1&size=10");
    assert!(
        code == "200" && body.contains(r#""services":[]"#) && body.contains(r#""total":0"#),
        "{code} {body}"
    );
    assert_eq!(get(&server, "/v1/services?page=0").0, "400");
    assert_eq!(get(&server, "/v1/nothing").0, "404");
}

#[test]
fn with_a_full_disk_the_server_is_ready_for_readers_and_not_writable() {
    let reserve = u64::MAX.to_string();
    let server = Server::start("monitors-full", &["--http", "127.0.0.1:0", "--disk-reserve", &reserve]);
    let start = Instant::now();
    while get(&server, "/health/writable").0 == "200" {
        assert!(start.elapsed() < WAIT_LIMIT, "the disk was not measured");
        std::thread::sleep(Duration::from_millis(10));
    }
    let (code, body) = get(&server, "/health/writable");
    assert_eq!(code, "503");
    assert!(body.contains("bytes of free disk space"), "{body}");
    assert_eq!(get(&server, "/health/ready"), ("200".into(), "ready\n".into()));
    let mut reader = connect(&server).0;
    let mut request = BytesMut::new();
    let path = Some("/zookeeper".into());
    ClientRequest::GetData(PathAndWatch { path, watch: false }).encode(1, &mut request);
    assert_eq!(exchange_frame(&mut reader, &request).get(12..16), Some(&[0; 4][..]));
}

#[test]
fn each_four_letter_word_has_the_fields_that_monitoring_tools_read() {
    let server = Server::start("monitors-words", &["--http", "off", "--four-letter-words", "*"]);
    let (_connection, session) = session(&server);
    let word = |word: &str| exchange(server.address("zookeeper"), word);
    let has = |name: &str, parts: &[&str]| {
        let text = word(name);
        for part in parts {
            assert!(
                text.contains(part),
                "the reply to `{name}` does not contain `{part}`: {text}"
            );
        }
    };
    assert_eq!(word("ruok"), "imok");
    assert_eq!(word("isro"), "rw");
    let server_lines = [
        "Zookeeper version: ",
        "\nLatency min/avg/max: ",
        "\nReceived: ",
        "\nSent: ",
        "\nConnections: 2\n",
        "\nOutstanding: 0\n",
        "\nZxid: 0x",
        "\nMode: standalone\n",
        "\nNode count: 6\n",
    ];
    has("srvr", &server_lines);
    has("stat", &server_lines);
    has("stat", &["\nClients:\n /127.0.0.1:", "[1](queued=0,recved="]);
    let connection = format!("sid={session},lop=GETD,est=");
    has(
        "cons",
        &[
            &connection,
            ",to=30000,lcxid=0x2,lzxid=0x",
            ",lresp=",
            ",llat=",
            ",maxlat=",
        ],
    );
    let conf = [
        "clientPort=",
        "dataDir=",
        "dataLogDir=",
        "tickTime=2000\n",
        "maxClientCnxns=0\n",
    ];
    has("conf", &conf);
    has(
        "conf",
        &["minSessionTimeout=4000\n", "maxSessionTimeout=40000\n", "serverId=0\n"],
    );
    has(
        "envi",
        &[
            "Environment:\n",
            "zookeeper.version=3.",
            "\nhost.name=",
            "\nos.name=Linux\n",
        ],
    );
    has("dump", &["ephemeral nodes dump:\n", &format!("{session}:\n\t/mine\n")]);
    has(
        "dump",
        &[
            "SessionTracker dump:\nSession Sets (",
            "1 expire at ",
            &format!("\t{session}\n"),
        ],
    );
    has(
        "dump",
        &[
            "Connections dump:\nConnections Sets (",
            &format!(" sessionId: {session}\n"),
        ],
    );
    has("wchs", &["1 connections watching 1 paths\nTotal watches:1\n"]);
    has("wchc", &[&format!("{session}\n\t/mine\n")]);
    has("wchp", &[&format!("/mine\n\t{session}\n")]);
    has("dirs", &["datadir_size: ", "logdir_size: "]);
    assert_eq!(word("crst"), "Connection stats reset.\n");
    has("cons", &[&format!("recved=0,sent=0,sid={session}")]);
    assert_eq!(word("srst"), "Server stats reset.\n");

    let monitor = word("mntr");
    let rows = monitor
        .lines()
        .filter_map(|line| line.strip_prefix("zk_")?.split_once('\t'));
    let rows: std::collections::BTreeMap<&str, &str> = rows.collect();
    for key in MONITORED {
        assert!(rows.contains_key(key), "`mntr` has no zk_{key}: {monitor}");
    }
    assert_eq!((rows["server_state"], rows["ephemerals_count"]), ("standalone", "1"));
    assert_eq!((rows["znode_count"], rows["watch_count"]), ("6", "1"));
    let sizes = ["last", "min", "max"].map(|which| rows[format!("{which}_client_response_size").as_str()]);
    assert_eq!(sizes, ["-1"; 3], "no reply was sent since `srst`");
}

#[test]
fn members_report_their_roles_and_the_loss_of_the_quorum() {
    let mut members = Server::start_cluster("monitors-cluster", 3, &["--http", "127.0.0.1:0"]);
    let word = |member: &Server, word: &str| exchange(member.address("zookeeper"), word);
    let mode = |member: &Server| {
        let text = word(member, "srvr");
        let line = text.lines().find_map(|line| line.strip_prefix("Mode: "));
        line.expect("a mode").to_owned()
    };
    let metric = |member: &Server, name: &str| {
        let (_, page) = get(member, "/metrics");
        let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.expect("a metric").to_owned()
    };
    let row = |member: &Server, key: &str| {
        let text = word(member, "mntr");
        let value = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('\t'));
        value.map(str::to_owned)
    };
    let status = |member: &Server| -> serde_json::Value {
        serde_json::from_str(&get(member, "/v1/status").1).expect("a document")
    };
    // On a busy host a leader can lose its role, or the contact with the others for a moment.
    eventually("one leader and two followers", || {
        members.sort_by_key(mode);
        members
            .iter()
            .zip(["follower", "follower", "leader"])
            .all(|(member, role)| {
                let is_leader = role == "leader";
                mode(member) == role
                    && row(member, "zk_server_state").as_deref() == Some(role)
                    && row(member, "zk_leader_uptime").is_some() == is_leader
                    && metric(member, "orana_leader") == u8::from(is_leader).to_string()
                    && status(member)["role"] == role
                    && status(member)["cluster"]["quorum"] == true
                    && get(member, "/health/writable").0 == "200"
            })
    });
    eventually("two followers in sync", || {
        let synced = row(&members[2], "zk_synced_followers");
        synced.as_deref() == Some("2") && row(&members[2], "zk_followers") == row(&members[2], "zk_learners")
    });
    for member in &members {
        assert_eq!(row(member, "zk_quorum_size").as_deref(), Some("3"));
        assert_eq!(metric(member, "orana_up"), "1");
        assert_eq!(status(member)["cluster"]["members"], 3);
        let conf = word(member, "conf");
        assert_eq!(
            conf.lines().filter(|line| line.starts_with("server.")).count(),
            3,
            "{conf}"
        );
    }

    // Kills the leader and one follower.
    members.truncate(1);
    let survivor = &members[0];
    eventually("the loss of the majority", || mode(survivor) == "read-only");
    assert_eq!(word(survivor, "isro"), "ro");
    assert_eq!(get(survivor, "/health/live").0, "200");
    assert_eq!(get(survivor, "/health/ready").0, "200");
    let (code, reason) = get(survivor, "/health/writable");
    assert!(code == "503" && reason.contains("quorum lost"), "{code} {reason}");
    assert_eq!(
        (metric(survivor, "orana_up"), metric(survivor, "orana_has_quorum")),
        ("1".into(), "0".into())
    );
}

/// A load balancer tries another member after a refused connection, but passes an error response on to the client.
#[test]
fn a_starting_member_is_live_but_refuses_nacos_clients() {
    let [peer, other_peer, http, nacos] = std::array::from_fn(|_| free_address());
    let peers = format!("{peer},{other_peer}");
    let start = |name, peer, ports: &[&str]| {
        let cluster = ["--peer", peer, "--peers", &peers];
        Server::start(name, &[&cluster, ports].concat())
    };
    let ports = ["--http", &http, "--nacos", &nacos, "--nacos-grpc", "127.0.0.1:0"];
    thread::scope(|scope| {
        // A new cluster starts only once all of its members are running.
        let first = scope.spawn(|| start("monitors-starting-1", &peer, &ports));
        eventually("the HTTP port", || TcpStream::connect(&http).is_ok());
        let statuses = ["/health/live", "/health/ready"].map(|path| get_from(&http, path).0);
        let nacos_error = TcpStream::connect(&nacos).err().map(|error| error.kind());

        // The assertions come last, because a panic would leave the first member waiting forever.
        let _second = start("monitors-starting-2", &other_peer, &["--http", "off"]);
        let _first = first.join().expect("the first member starts");
        assert_eq!(statuses, ["200", "503"]);
        assert_eq!(nacos_error, Some(ErrorKind::ConnectionRefused));
        assert_eq!(get_from(&nacos, "/nacos/v1/console/health/liveness").0, "200");
    });
}

#[test]
fn the_sizes_of_replies_are_reported() {
    let server = Server::start("monitors-sizes", &["--http", "off"]);
    let _connection = session(&server);
    let monitor = exchange(server.address("zookeeper"), "mntr");
    // A reply has a header of 16 bytes. `Create` returns a path with its length, `GetData` no data with its
    // length and the metadata of the node.
    for row in ["min_client_response_size\t25\n", "max_client_response_size\t88\n"] {
        assert!(monitor.contains(row), "{monitor}");
    }
}

#[test]
fn a_response_is_complete_although_the_end_of_the_line_arrives_late() {
    let server = Server::start("monitors-late", &["--http", "off", "--four-letter-words", "*"]);
    let ask = |word: &str| {
        let mut stream = TcpStream::connect(server.address("zookeeper")).expect("the server listens");
        stream.write_all(word.as_bytes()).expect("the server reads");
        std::thread::sleep(Duration::from_millis(2));
        stream.write_all(b"\n").expect("the connection is open");
        std::thread::sleep(Duration::from_millis(2));
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("an orderly end");
        response
    };
    for _ in 0..50 {
        assert_eq!(ask("ruok"), "imok");
    }
    // The list of these watches is far larger than the buffers of a socket.
    let (mut connection, _) = session(&server);
    const WATCHES: usize = 8000;
    let mut requests = BytesMut::new();
    for number in 0..WATCHES {
        let watch = ClientRequest::Exists(PathAndWatch {
            path: Some(format!("/{number:0>1000}").into()),
            watch: true,
        });
        watch.encode(3, &mut requests);
    }
    connection.write_all(&requests).expect("the server reads");
    // Each reply is an error without a body.
    let mut replies = vec![0; WATCHES * 20];
    connection.read_exact(&mut replies).expect("all replies");
    let response = ask("wchp");
    assert_eq!(response.lines().filter(|line| line.starts_with("/0")).count(), WATCHES);
    assert!(response.ends_with("\n\n"), "the last line is missing");
}

/// The keys that monitoring tools read from a standalone ZooKeeper server.
const MONITORED: &[&str] = &[
    "version",
    "server_state",
    "ephemerals_count",
    "num_alive_connections",
    "avg_latency",
    "max_latency",
    "min_latency",
    "outstanding_requests",
    "znode_count",
    "watch_count",
    "approximate_data_size",
    "packets_received",
    "packets_sent",
    "open_file_descriptor_count",
    "max_file_descriptor_count",
    "global_sessions",
    "local_sessions",
    "uptime",
    "connection_drop_probability",
    "last_client_response_size",
    "max_client_response_size",
    "min_client_response_size",
    "auth_failed_count",
    "outstanding_tls_handshake",
];

#[test]
fn a_disabled_word_is_rejected_with_the_text_of_zookeeper() {
    let rejected = |word: &str| format!("{word} is not executed because it is not in the whitelist.\n");
    // By default, words that change something are disabled.
    let server = Server::start("monitors-default", &["--http", "off"]);
    let word = |word: &str| exchange(server.address("zookeeper"), word);
    assert_eq!((word("srst"), word("crst")), (rejected("srst"), rejected("crst")));
    assert!(word("mntr").starts_with("zk_version\t"));
    let server = Server::start("monitors-some", &["--http", "off", "--four-letter-words", "ruok"]);
    let word = |word: &str| exchange(server.address("zookeeper"), word);
    assert_eq!((word("ruok"), word("mntr")), ("imok".into(), rejected("mntr")));
}
