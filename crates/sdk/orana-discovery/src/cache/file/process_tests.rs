//! Tests with several processes that share a cache file. File locks distinguish processes, not threads,
//! so each test starts itself as additional processes.

use std::env;
use std::io;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;

use super::tests::{entry, file, read};
use super::*;

/// Marks an additional process of a test. Contains the path of the file.
const SHARED: &str = "ORANA_TEST_CACHE_FILE";
/// The number of the process.
const NUMBER: &str = "ORANA_TEST_CACHE_NUMBER";

const SAVES: u16 = 30;

/// The cache file, if this is an additional process.
fn shared() -> Option<CacheFile> {
    env::var_os(SHARED).map(CacheFile::new)
}

fn again(test: &str, file: &CacheFile, number: usize) -> Child {
    Command::new(env::current_exe().unwrap())
        .args([&format!("cache::file::process_tests::{test}"), "--exact", "--nocapture"])
        .env(SHARED, file.path())
        .env(NUMBER, number.to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

/// Holds the lock until the standard input is closed.
fn hold(file: &CacheFile) {
    let _locked = loop {
        match file.lock() {
            Ok(locked) => break locked,
            Err(error) => assert!(matches!(error, CacheError::Locked { .. }), "{error}"),
        }
    };
    io::copy(&mut io::stdin(), &mut io::sink()).unwrap();
}

/// Starts a process that holds the lock until its input is closed.
fn holding(test: &str, file: &CacheFile) -> Child {
    let mut holder = again(test, file, 0);
    while file.lock().is_ok() {
        assert!(
            holder.try_wait().unwrap().is_none(),
            "the process ended before it had the lock"
        );
        sleep(Duration::from_millis(5));
    }
    holder
}

#[test]
fn concurrent_saves_of_processes_lose_no_entry() {
    let list = |number: usize, port: u16| {
        let key = format!("i{number}");
        entry(&key, &[&format!("dubbo://h:{port}/{key}")])
    };
    if let Some(file) = shared() {
        let number = env::var(NUMBER).unwrap().parse().unwrap();
        for port in 1..=SAVES {
            while let Err(error) = file.save(&[list(number, port)]) {
                assert!(matches!(error, CacheError::Locked { .. }), "{error}");
            }
        }
        return;
    }
    let (_directory, file) = file();
    let test = "concurrent_saves_of_processes_lose_no_entry";
    let mut savers: Vec<_> = (0..4).map(|number| again(test, &file, number)).collect();
    let mut seen = HashMap::new();
    while savers.iter_mut().any(|saver| saver.try_wait().unwrap().is_none()) {
        let lists = read(&file);
        for (key, port) in &seen {
            let now = lists.get(key).map(|urls: &Vec<ServiceUrl>| urls[0].port());
            assert!(now >= Some(*port), "`{key}` went back from {port:?} to {now:?}");
        }
        seen = lists.into_iter().map(|(key, urls)| (key, urls[0].port())).collect();
    }
    assert!(savers.iter_mut().all(|saver| saver.wait().unwrap().success()));
    assert_eq!(read(&file), (0..4).map(|number| list(number, SAVES)).collect());
    let names: Vec<_> = fs::read_dir(file.path().parent().unwrap()).unwrap().collect();
    assert_eq!(names.len(), 2, "the file and its lock: {names:?}");
}

#[test]
fn a_save_waits_for_the_save_of_another_process() {
    if let Some(file) = shared() {
        return hold(&file);
    }
    let (_directory, file) = file();
    let mut holder = holding("a_save_waits_for_the_save_of_another_process", &file);
    let input = holder.stdin.take();
    let ending = std::thread::spawn(move || {
        sleep(Duration::from_millis(200));
        drop(input);
    });
    // A failed save would be final, as at the exit of a process.
    file.save(&[entry("i", &["dubbo://h:1/i"])]).unwrap();
    ending.join().unwrap();
    assert!(holder.wait().unwrap().success());
}

#[test]
fn a_file_that_another_process_writes_is_not_treated_as_corrupt() {
    if let Some(file) = shared() {
        return hold(&file);
    }
    let (_directory, file) = file();
    let mut holder = holding("a_file_that_another_process_writes_is_not_treated_as_corrupt", &file);
    // Dubbo writes in place, so this can be an incomplete entry.
    fs::write(file.path(), "i=\\u00").unwrap();
    assert!(read(&file).is_empty());
    assert!(
        file.path().exists(),
        "renaming would break the write of the other process"
    );
    drop(holder.stdin.take());
    assert!(holder.wait().unwrap().success());
    assert!(read(&file).is_empty());
    assert!(!file.path().exists(), "no process writes it now");
}
