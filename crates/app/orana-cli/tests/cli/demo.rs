//! `orana demo` runs what it shows, and leaves nothing behind.

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::running::{eventually, send_signal};
use crate::scripted::orana_with;

/// A running demo. It is killed when dropped.
pub(crate) struct Demo {
    process: Child,
    /// Its home, its working directory, and its directory for temporary files.
    directory: TempDir,
    addresses: Value,
}

impl Demo {
    fn spawn() -> Demo {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let process = Command::new(env!("CARGO_BIN_EXE_orana"))
            .args(["demo", "-o", "json"])
            .env_clear()
            .envs([("HOME", directory.path()), ("TMPDIR", directory.path())])
            .current_dir(directory.path())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the demo starts");
        Demo {
            process,
            directory,
            addresses: Value::Null,
        }
    }

    pub(crate) fn start() -> Demo {
        let mut demo = Demo::spawn();
        let mut line = String::new();
        let output = demo.process.stdout.take().expect("standard output");
        BufReader::new(output).read_line(&mut line).expect("a line");
        demo.addresses = serde_json::from_str(&line).expect("the addresses");
        demo
    }

    pub(crate) fn address(&self, name: &str) -> &str {
        self.addresses[name].as_str().expect("an address")
    }

    /// Runs a command whose arguments are separated by spaces. Returns exit code, output and errors.
    pub(crate) fn run(&self, line: &str) -> (i32, String, String) {
        let arguments: Vec<_> = line.split(' ').collect();
        orana_with(&[("ORANA_SERVER", self.address("console"))], &arguments)
    }

    /// The output of a command that succeeds.
    pub(crate) fn text(&self, line: &str) -> String {
        let (code, out, error) = self.run(line);
        assert_eq!(code, 0, "orana {line}: {out}{error}");
        out
    }

    pub(crate) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.text(&format!("{line} -o json"))).expect("a JSON document")
    }

    fn files(&self) -> usize {
        self.directory.path().read_dir().expect("the directory").count()
    }

    fn end_with(&mut self, signal: Signal) {
        assert_eq!(self.files(), 1);
        send_signal(&self.process, signal);
        eventually("the end of the demo", || {
            self.process.try_wait().expect("its status").is_some()
        });
        assert!(self.process.wait().expect("its status").success());
        assert_eq!(self.files(), 0);
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        // Fails if the process has already exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// One field of each item of a list, sorted.
pub(crate) fn column<'a>(list: &'a Value, field: &str) -> Vec<&'a str> {
    let items = list.as_array().expect("a list").iter();
    let mut values: Vec<_> = items.filter_map(|item| item[field].as_str()).collect();
    values.sort_unstable();
    values
}

#[test]
fn the_shop_runs_in_three_namespaces_with_two_problems() {
    let mut demo = Demo::start();
    for namespace in ["production", "staging", "开发环境"] {
        for (service, count) in [
            ("com.shop.StockService", 3),
            ("com.shop.OrderService", 2),
            ("mall-search", 3),
        ] {
            let providers = demo.json(&format!("instance list {service} -n {namespace}"));
            let addresses = column(&providers, "address");
            assert_eq!(addresses.len(), count, "{service} in {namespace}");
            assert!(addresses.iter().all(|address| TcpStream::connect(address).is_ok()));
        }
        let order = demo.json(&format!(
            r#"call com.shop.OrderService create ["tea",2] -n {namespace}"#
        ));
        assert!(order["result"].is_number(), "{order}");
    }
    assert_eq!(
        column(&demo.json("instance list mall-report"), "registered_through"),
        ["eureka"; 2]
    );

    let listeners = demo.json("api request GET /v1/configs/dev/SHOP/payment-service.yaml/listeners");
    let hosts = column(&listeners["listeners"], "reported_address");
    assert_eq!(hosts, ["127.0.0.231", "127.0.0.232", "127.0.0.233"]);
    assert_eq!(listeners["listeners"][2]["labels"], json!(["zone=canary"]));

    let (code, _, error) = demo.run("call com.shop.StockService query 1 --application cart-service");
    assert!(code == 3 && error.contains("east-2"), "{error}");
    eventually("the problem", || {
        demo.text("problems").contains("com.shop.StockService")
    });
    eventually("the wrong data ID", || {
        demo.text("problems -n dev").contains("payment-service.yml")
    });
    eventually("reports of calls", || {
        demo.text("service top --since 5m").contains("com.shop.OrderService")
    });
    demo.end_with(Signal::INT);
}

#[test]
fn a_signal_during_the_start_leaves_nothing_behind() {
    let mut demo = Demo::spawn();
    eventually("the temporary directory", || demo.files() > 0);
    demo.end_with(Signal::TERM);
}
