//! Tests one mirror against a fake server that stores hash fields: changes during an outage, and several
//! changes at once.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{TcpListener, TcpStream};

use orana_core::ServiceUrl;
use parking_lot::Mutex;

use super::*;

/// The fields that the fake server stores, of all keys.
type Fields = Arc<Mutex<BTreeSet<Vec<u8>>>>;

/// A mirror task, a connection to its fake server, and the fields of the server.
async fn mirror() -> (MirrorTask, RedisCommandClient, Fields) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let fields = Fields::default();
    let stored = Arc::clone(&fields);
    std::thread::spawn(move || {
        let (stream, _) = listener.accept().unwrap();
        serve(stream, &stored);
    });
    let url = ServiceUrl::parse(&format!("redis://{address}?cluster=replicate")).unwrap();
    let settings = Arc::new(RedisSettings::from_url(&url).unwrap());
    let mirror = MirrorTask {
        server: settings.servers[0].clone(),
        settings: Arc::clone(&settings),
        registrations: RedisRegistrations::default(),
        pending: VecDeque::new(),
    };
    let (commands, clock) = RedisConnection::open(&settings, &mirror.server).await.unwrap();
    (mirror, RedisCommandClient::new(settings, commands, clock), fields)
}

fn serve(mut stream: TcpStream, fields: &Fields) {
    // A command is encoded like a reply of several texts.
    let mut parser = redis::Parser::new();
    while let Ok(command) = parser.parse_value(&mut stream) {
        let words: Vec<Vec<u8>> = redis::from_redis_value(command).unwrap();
        let words: Vec<_> = words.iter().map(Vec::as_slice).collect();
        let reply = reply(&words, &mut fields.lock());
        stream.write_all(reply.as_bytes()).unwrap();
    }
}

fn reply(words: &[&[u8]], fields: &mut BTreeSet<Vec<u8>>) -> String {
    match words {
        [b"TIME"] => "*2\r\n$4\r\n1000\r\n$1\r\n0\r\n".to_owned(),
        [b"HSET", _, field, _] => format!(":{}\r\n", u8::from(fields.insert(field.to_vec()))),
        [b"HDEL", _, field] => format!(":{}\r\n", u8::from(fields.remove(*field))),
        [b"HMGET", _, names @ ..] => {
            let value = |field: &&[u8]| match fields.contains(*field) {
                true => "$7\r\n1060000\r\n",
                false => "$-1\r\n",
            };
            format!("*{}\r\n{}", names.len(), names.iter().map(value).collect::<String>())
        }
        _ => "+OK\r\n".to_owned(),
    }
}

fn change(mirror: &MirrorTask, register: bool) -> RedisChange {
    let url = ServiceUrl::parse("dubbo://h:1/com.a.B").unwrap();
    match register {
        true => RedisChange::register(&mirror.settings, &url).unwrap(),
        false => RedisChange::unregister(&mirror.settings, &url).unwrap(),
    }
}

#[tokio::test]
async fn a_url_that_was_unregistered_and_registered_again_during_an_outage_exists_afterwards() {
    let (mut mirror, mut client, fields) = mirror().await;
    for register in [true, false, true] {
        let change = change(&mirror, register);
        assert!(mirror.queue_change(Some(MirrorCommand::Change(change))));
    }
    client.renew(&mut mirror.registrations, false).await.unwrap();
    mirror.flush(&mut client).await.unwrap();
    assert_eq!(fields.lock().len(), 1);
    // An unregistration as the last change removes the entry.
    let last = change(&mirror, false);
    assert!(mirror.queue_change(Some(MirrorCommand::Change(last))));
    client.renew(&mut mirror.registrations, false).await.unwrap();
    mirror.flush(&mut client).await.unwrap();
    assert!(fields.lock().is_empty());
}

#[tokio::test]
async fn a_url_that_is_registered_and_unregistered_in_one_batch_is_not_renewed() {
    let (mut mirror, mut client, fields) = mirror().await;
    mirror.pending = [true, false].map(|register| change(&mirror, register)).into();
    mirror.flush(&mut client).await.unwrap();
    client.renew(&mut mirror.registrations, false).await.unwrap();
    assert!(fields.lock().is_empty());
    // In the opposite order the registration remains.
    mirror.pending = [false, true].map(|register| change(&mirror, register)).into();
    mirror.flush(&mut client).await.unwrap();
    client.renew(&mut mirror.registrations, false).await.unwrap();
    assert_eq!((fields.lock().len(), mirror.registrations.entries().len()), (1, 1));
}
