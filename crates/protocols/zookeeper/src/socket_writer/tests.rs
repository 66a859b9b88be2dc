//! Tests direct writes from fan-out threads and the work that is left to the connection task.

use std::time::Duration;

use orana_member::{WatchEvent, WatchEventKind};
use orana_state::Zxid;
use orana_wire::zookeeper::frame::next_frame;
use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::{ErrorCode, ReplyHeader};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};

use super::super::output_budget::OutputBudget;
use super::super::response_queue::CloseState;
use super::*;

/// A client with the server side of its connection.
struct TestConnection {
    client: TcpStream,
    writer: SocketWriter,
    queue: Mutex<ResponseQueue>,
    stats: ZooKeeperCounters,
    /// Dropping the read half would close the socket.
    _reader: tokio::net::tcp::OwnedReadHalf,
}

impl TestConnection {
    async fn new() -> TestConnection {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("bind");
        let address = listener.local_addr().expect("address");
        let (client, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        let (reader, socket) = accepted.expect("accept").0.into_split();
        socket.writable().await.expect("writable");
        TestConnection {
            client: client.expect("connect"),
            writer: SocketWriter::new(StreamWriteHalf::Plain(socket), Instant::now()),
            queue: Mutex::new(ResponseQueue::new(
                std::sync::Arc::from([]),
                1 << 30,
                OutputBudget::new(1 << 30),
            )),
            stats: ZooKeeperCounters::default(),
            _reader: reader,
        }
    }

    /// Queues output like the thread that applies commands.
    fn queue_output(&self, what: impl FnOnce(&mut ResponseQueue)) {
        let mut queue = self.queue.lock();
        what(&mut queue);
        queue.wakeup_pending = true;
    }

    fn pass_on(&mut self) -> bool {
        self.writer.write_directly(&self.queue, &self.stats)
    }

    /// Does the work of the connection task after a wake-up.
    async fn turn(&mut self) {
        self.writer.load_output(&mut self.queue.lock(), &self.stats);
        self.writer.write(&self.queue, &self.stats).expect("write");
    }

    /// Reads `count` frames as the client and returns their xids.
    async fn read(&mut self, count: usize) -> Vec<i32> {
        let (mut bytes, mut used, mut xids) = (Vec::new(), 0, Vec::new());
        while xids.len() < count {
            while let Some((frame, length)) = next_frame(&bytes[used..], 64 << 20).expect("frame") {
                xids.push(RecordReader::new(frame).read::<ReplyHeader>().expect("header").xid);
                used += length;
            }
            let mut chunk = vec![0; 1 << 16];
            match tokio::time::timeout(Duration::from_millis(20), self.client.read(&mut chunk)).await {
                Ok(read) => bytes.extend_from_slice(&chunk[..read.expect("read")]),
                // The server side must write more.
                Err(_) => self.turn().await,
            }
        }
        xids
    }
}

fn event(queue: &mut ResponseQueue) {
    queue.push_event(&WatchEvent {
        zxid: Zxid(7),
        kind: WatchEventKind::DataChanged,
        path: "/watched",
        acl: None,
        hold_until: None,
    });
}

#[tokio::test]
async fn an_event_is_sent_without_the_connection_task() {
    let mut connection = TestConnection::new().await;
    connection.queue_output(event);
    assert!(connection.pass_on());
    assert_eq!(connection.queue.lock().queued_bytes, 0);
    assert!(
        !connection.queue.lock().wakeup_pending,
        "the next event must request a wake-up again"
    );
    assert!(connection.pass_on(), "no work is left");
    assert_eq!(connection.read(1).await, [-1]);
}

#[tokio::test]
async fn a_direct_write_never_overtakes_unsent_output() {
    let mut connection = TestConnection::new().await;
    let large = bytes::Bytes::from(vec![0; 32 << 20]);
    connection.queue_output(|queue| queue.reply_shared(1, 1, large));
    connection.turn().await;
    assert!(!connection.writer.is_drained(), "32 MiB do not fit into a socket");
    connection.queue_output(event);
    assert!(!connection.pass_on());
    assert!(
        connection.queue.lock().wakeup_pending,
        "the connection task must continue"
    );
    assert_eq!(connection.read(2).await, [1, -1]);
    assert!(connection.writer.is_drained());
    assert_eq!(connection.queue.lock().queued_bytes, 0);
    assert_eq!(connection.queue.lock().unread_bytes(), (0, 0));
}

#[tokio::test]
async fn other_work_than_writing_is_left_to_the_connection_task() {
    let reasons: [fn(&mut ResponseQueue); 4] = [
        |queue| queue.close(CloseState::AfterFlush),
        |queue| queue.needs_advance = true,
        |queue| queue.hold_until = Some(Instant::now()),
        |queue| queue.reply(1, 1, |body| body.extend_from_slice(&[0; MAX_DIRECT_WRITE_BYTES])),
    ];
    for reason in reasons {
        let mut connection = TestConnection::new().await;
        connection.queue_output(event);
        reason(&mut connection.queue.lock());
        assert!(!connection.pass_on());
        assert!(connection.queue.lock().wakeup_pending && connection.queue.lock().has_output());
    }
}

#[tokio::test]
async fn a_closed_writer_accepts_nothing_and_needs_no_wakeup() {
    let mut connection = TestConnection::new().await;
    connection.writer.close(false);
    connection.queue_output(|queue| queue.reply_code(1, 1, ErrorCode::Ok));
    assert!(connection.pass_on());
    assert!(connection.queue.lock().has_output());
}
