//! A rollout with a manual stage, with the three listeners of the demo.

use tempfile::NamedTempFile;

use crate::demo::Demo;
use crate::running::eventually;

const DATA_ID: &str = "payment-service.yaml";

fn file_with(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new_in(env!("CARGO_TARGET_TMPDIR")).expect("a file");
    std::fs::write(file.path(), text).expect("its text");
    file
}

fn wait_for_states(demo: &Demo, expected: [&str; 3]) {
    eventually("the states of the listeners", || {
        let table = demo.text(&format!("config listeners {DATA_ID}"));
        let states = table.lines().skip(1).filter_map(|row| row.split_whitespace().nth(1));
        states.eq(expected)
    });
}

fn assert_fails(demo: &Demo, line: &str, code: i32, reason: &str) {
    let (actual, _, error) = demo.run(line);
    assert!(actual == code && error.contains(reason), "{line}: {actual}: {error}");
}

#[test]
fn a_canary_release_reaches_its_clients_and_then_all_or_none() {
    let demo = Demo::start();
    let (new, other, broken) = (file_with("pool: 2\n"), file_with("pool: 3\n"), file_with("pool: [\n"));
    let start = |file: &NamedTempFile, options: &str| {
        format!("config put {DATA_ID} --file {} {options}", file.path().display())
    };
    let [show, promote, stop] = ["get", "promote", "abort"].map(|action| format!("rollout {action} {DATA_ID}"));
    let get = format!("config get {DATA_ID}");
    let first = demo.text(&get);

    assert_fails(
        &demo,
        &start(&new, "--canary zone=nowhere"),
        1,
        "reaches no listening client",
    );
    assert_fails(&demo, &start(&broken, "--canary zone=canary"), 1, "--force");
    demo.text(&start(&new, "--canary zone=canary --dry-run"));
    for line in [&show, &promote, &stop] {
        assert_fails(&demo, line, 3, "has had no rollout");
    }

    demo.text(&start(&new, "--canary 127.0.0.31,127.0.0.32"));
    wait_for_states(&demo, ["canary", "canary", "current"]);
    assert!(demo.text(&stop).contains("2 clients (127.0.0.31, 127.0.0.32)"));
    wait_for_states(&demo, ["current"; 3]);

    demo.text(&start(&new, "--canary zone=canary"));
    wait_for_states(&demo, ["current", "current", "canary"]);
    let shown = demo.text(&show);
    assert!(
        shown.contains("1 client (127.0.0.33)") && shown.contains("+pool: 2"),
        "{shown}"
    );
    demo.text(&format!("{promote} --dry-run"));
    assert_eq!(demo.text(&get), first);
    let promoted = demo.json(&promote);
    assert_eq!(demo.text(&get), "pool: 2\n");
    wait_for_states(&demo, ["current"; 3]);

    // An undo writes the configuration and leaves the release open.
    demo.text(&start(&other, "--canary zone=canary"));
    demo.text(&format!("undo {}", promoted["id"].as_str().expect("an id")));
    assert_fails(&demo, &format!("{promote} --yes"), 1, "was published again");
    assert_eq!(demo.text(&get), first);
}
