//! Apache Kafka in ZooKeeper mode, from `tests/interop/java/kafka`: brokers, and one client that manages topics,
//! produces and consumes. Each broker and the client is a JVM.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};

use crate::{InteropProcess, JavaProgram, TestScenario, scenario::eventually};

/// Limit for one step on a busy host. It is above the two minutes for which a producer retries.
const STEP_TIMEOUT: Duration = Duration::from_secs(180);

const BROKER: JavaProgram = JavaProgram {
    project: "kafka",
    main: "org.orana.interop.KafkaBroker",
    with_sources_of: &[],
};

const CLIENT: JavaProgram = JavaProgram {
    main: "org.orana.interop.KafkaClient",
    ..BROKER
};

/// The settings of a broker that concern a scenario.
#[derive(Debug, Clone)]
pub struct BrokerSetup {
    /// The number of the broker in its cluster.
    pub id: u32,
    /// `zookeeper.connect`: addresses, and optionally a root such as `/kafka`.
    pub zookeeper: String,
    /// The timeout of its ZooKeeper session. Kafka's default is 18 seconds.
    pub session_timeout: Duration,
}

/// A running broker. Dropping it kills it.
#[derive(Debug)]
pub struct KafkaBroker {
    id: u32,
    port: u16,
    arguments: Vec<String>,
    peer: InteropProcess,
}

/// The administrator, the producer and the consumer of a cluster.
#[derive(Debug)]
pub struct KafkaClient {
    peer: InteropProcess,
}

/// What became of the records that the producer has sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducedRecords {
    /// Records that all replicas in sync have stored.
    pub acknowledged: u32,
    /// Records that the producer gave up.
    pub failed: u32,
}

/// What a consumer found in a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConsumedRecords {
    /// All records.
    pub read: u32,
    /// Acknowledged records that the topic lacks.
    pub missing: u32,
    /// Records that came more than once.
    pub repeated: u32,
}

impl KafkaBroker {
    /// Starts a broker on a port of its own and waits until it serves.
    pub fn start(scenario: &TestScenario, setup: &BrokerSetup) -> Result<KafkaBroker> {
        let port = scenario.reserve_port()?;
        let arguments = vec![
            format!("broker.id={}", setup.id),
            format!("listeners=PLAINTEXT://127.0.0.1:{port}"),
            format!("zookeeper.connect={}", setup.zookeeper),
            format!("zookeeper.session.timeout.ms={}", setup.session_timeout.as_millis()),
            format!("zookeeper.connection.timeout.ms={}", STEP_TIMEOUT.as_millis()),
            "log.dirs=records".to_owned(),
            // The defaults need three brokers and more memory than a peer has.
            "offsets.topic.replication.factor=1".to_owned(),
            "offsets.topic.num.partitions=1".to_owned(),
            "log.cleaner.enable=false".to_owned(),
            "group.initial.rebalance.delay.ms=0".to_owned(),
            "auto.create.topics.enable=false".to_owned(),
        ];
        Ok(KafkaBroker {
            id: setup.id,
            port,
            peer: start_broker(scenario, setup.id, &arguments)?,
            arguments,
        })
    }

    /// The number of the broker in its cluster.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// The address for clients: `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The program, to read its log, or to stop, pause or kill it.
    pub fn peer(&mut self) -> &mut InteropProcess {
        &mut self.peer
    }

    /// Starts the ended broker again, with its port and its records. Kafka refuses to start while the session of a
    /// killed broker with the same id lasts.
    pub fn restart(&mut self, scenario: &TestScenario) -> Result<()> {
        self.peer = start_broker(scenario, self.id, &self.arguments)?;
        Ok(())
    }
}

fn start_broker(scenario: &TestScenario, id: u32, arguments: &[String]) -> Result<InteropProcess> {
    let mut peer = scenario.start_program(&BROKER, &format!("kafka-{id}"), arguments)?;
    peer.wait_for("READY", STEP_TIMEOUT)?;
    Ok(peer)
}

impl KafkaClient {
    /// Starts the client. `brokers` are addresses, separated by commas.
    pub fn start(scenario: &TestScenario, brokers: &str) -> Result<KafkaClient> {
        let mut peer = scenario.start_program(&CLIENT, "kafka-client", &[brokers])?;
        peer.wait_for("READY", STEP_TIMEOUT)?;
        Ok(KafkaClient { peer })
    }

    /// Creates a topic, and waits until all its replicas are in sync.
    pub fn create_topic(&mut self, topic: &str, partitions: u32, replicas: u32) -> Result<()> {
        self.ask(&format!("CREATE {topic} {partitions} {replicas}"))?;
        self.wait_for_replicas(topic, replicas)
    }

    /// Deletes a topic.
    pub fn delete_topic(&mut self, topic: &str) -> Result<()> {
        self.ask(&format!("DELETE {topic}")).map(drop)
    }

    /// The sorted names of the topics, without Kafka's own.
    pub fn topics(&mut self) -> Result<Vec<String>> {
        Ok(self.ask("TOPICS")?.split_whitespace().map(str::to_owned).collect())
    }

    /// Waits until the cluster has this controller and exactly these live brokers, given as sorted ids. A broker
    /// serves before the controller has learned of it, and only then can it be assigned replicas.
    pub fn wait_for_cluster(&mut self, controller: u32, brokers: &[u32]) -> Result<()> {
        eventually(STEP_TIMEOUT, || {
            let ids = self.ask_numbers("CLUSTER")?;
            let (current_controller, live_brokers) = ids.split_first().context("no controller")?;
            ensure!(
                *current_controller == controller && live_brokers == brokers,
                "controller {current_controller} has the brokers {live_brokers:?}; \
                 expected controller {controller} with {brokers:?}"
            );
            Ok(())
        })
    }

    /// Waits until the partition of `topic` with the fewest replicas in sync has this number of them.
    pub fn wait_for_replicas(&mut self, topic: &str, replicas: u32) -> Result<()> {
        eventually(STEP_TIMEOUT, || {
            let in_sync = self.ask_numbers(&format!("IN_SYNC {topic}"))?;
            ensure!(in_sync == [replicas], "`{topic}` has {in_sync:?} replicas in sync");
            Ok(())
        })
    }

    /// Starts to send 20 numbered records each second, until [`KafkaClient::stop_producing`].
    pub fn start_producing(&mut self, topic: &str) -> Result<()> {
        self.ask(&format!("PRODUCE {topic}")).map(drop)
    }

    /// The counts so far.
    pub fn produced(&mut self) -> Result<ProducedRecords> {
        self.ask_counts("COUNT")
    }

    /// Waits until `count` more records are acknowledged.
    pub fn wait_for_more_records(&mut self, count: u32) -> Result<ProducedRecords> {
        let wanted = self.produced()?.acknowledged + count;
        eventually(STEP_TIMEOUT, || {
            let produced = self.produced()?;
            ensure!(produced.acknowledged >= wanted, "{produced:?}, not {wanted}");
            Ok(produced)
        })
    }

    /// Stops the producer. Returns when each record is acknowledged or has failed.
    pub fn stop_producing(&mut self) -> Result<ProducedRecords> {
        self.ask_counts("STOP")
    }

    /// Reads `topic` from its start as a new consumer group, and compares it with the acknowledged records.
    pub fn read_all(&mut self, topic: &str) -> Result<ConsumedRecords> {
        match self.ask_numbers(&format!("READ {topic}"))?[..] {
            [read, missing, repeated] => Ok(ConsumedRecords {
                read,
                missing,
                repeated,
            }),
            ref other => bail!("the consumer printed {other:?}"),
        }
    }

    fn ask_counts(&mut self, command: &str) -> Result<ProducedRecords> {
        match self.ask_numbers(command)?[..] {
            [acknowledged, failed] => Ok(ProducedRecords { acknowledged, failed }),
            ref other => bail!("the producer printed {other:?}"),
        }
    }

    fn ask_numbers(&mut self, command: &str) -> Result<Vec<u32>> {
        let response = self.ask(command)?;
        let numbers: Result<Vec<u32>, _> = response.split_whitespace().map(str::parse).collect();
        numbers.with_context(|| format!("`{command}` was answered with `{response}`"))
    }

    fn ask(&mut self, command: &str) -> Result<String> {
        self.peer.send_line(command)?;
        self.peer.wait_until(STEP_TIMEOUT, |line| {
            if let Some(reason) = line.strip_prefix("FAILED ") {
                return Some(Err(anyhow!("`{command}` failed: {reason}")));
            }
            line.strip_prefix("OK ").map(|result| Ok(result.to_owned()))
        })?
    }
}
