//! The way out if a command of the log stops the members, by a panic or by taking too long. They would apply it again
//! after each start. An operator finds it in the data of a stopped member, and notes it in a file on every member.
//! The members then treat it as rejected.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use orana_state::{Command, CommandAction, State, WriteOp};
use tokio::sync::watch;

use crate::leases::LeaseDeadlines;
use crate::proposer::encoded_bytes;
use crate::raft::{LogEnd, read_commands};
use crate::recovery::command_position::{CommandPosition, SkipError};
use crate::recovery::restore::restore_state;
use crate::replica::Replica;
use crate::store::{MemberStore, StoreOptions};
use crate::watches::WatchRegistry;
use crate::watches::fan_out::FanOutPool;

/// In the data directory. It has one position on each line.
const FILE_NAME: &str = "skipped-commands";
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const MAX_SHOWN_PATH_BYTES: usize = 200;

/// A command that a member cannot apply.
#[derive(Clone, Debug)]
pub struct FailingCommand {
    /// Its place in the log.
    pub position: CommandPosition,
    /// Whether it has caused a panic. Otherwise it did not end in time.
    pub has_panicked: bool,
    /// What it does, its size, and its client. It contains no data of nodes.
    pub description: String,
}

/// The result of applying the log of a stopped member.
#[derive(Clone, Debug)]
pub struct LogExamination {
    /// The first command that stops the member and is not skipped yet.
    pub faulty: Option<FailingCommand>,
    /// The snapshot contains the entries up to this one.
    snapshot_end: u64,
    /// The index after the last entry.
    log_end: u64,
}

/// The data of a member that does not run. They are locked until this is dropped.
pub struct StoppedMember {
    directory: PathBuf,
    store: Arc<MemberStore>,
}

/// The commands that the member with this data directory skips.
pub(crate) fn read(directory: &Path) -> Result<BTreeSet<CommandPosition>, SkipError> {
    let path = directory.join(FILE_NAME);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(SkipError::File(path, error)),
    };
    let positions: Result<_, SkipError> = text.split_whitespace().map(str::parse).collect();
    positions.map_err(|error| SkipError::File(path, io::Error::other(error.to_string())))
}

impl StoppedMember {
    /// Opens the data of a member that does not run.
    ///
    /// # Errors
    /// If the directory is missing, in use or corrupted.
    pub fn open(directory: &Path) -> Result<StoppedMember, SkipError> {
        // The store would create a missing directory.
        if !MemberStore::exists(directory) {
            return Err(SkipError::NoData(directory.to_owned()));
        }
        let (store, _) = MemberStore::open(directory, StoreOptions::default())?;
        Ok(StoppedMember {
            directory: directory.to_owned(),
            store: Arc::new(store),
        })
    }

    /// Applies the log in memory, until a command panics or takes longer than `max_wait`. Changes no file. A thread
    /// that applies a slow command runs until the process ends.
    ///
    /// # Errors
    /// If snapshot or log cannot be read.
    pub fn examine(&self, max_wait: Duration) -> Result<LogExamination, SkipError> {
        self.examine_with(self.restore()?, max_wait)
    }

    /// The state with all entries of the log, also those whose acknowledgment only other members know of.
    ///
    /// # Errors
    /// If snapshot or log cannot be read.
    pub fn final_state(&self) -> Result<State, SkipError> {
        let replica = self.restore()?;
        LogEnd::replay(&self.store, &replica)?;
        let state = std::mem::take(&mut *replica.state.write());
        Ok(state)
    }

    fn restore(&self) -> Result<Replica, SkipError> {
        let state = restore_state(&self.store, &watch::Sender::default())?;
        let watches = Arc::new(WatchRegistry::default());
        let fan_out = FanOutPool::start().map_err(SkipError::Threads)?;
        let mut replica = Replica::new(state, watches, LeaseDeadlines::default(), fan_out, 0, 0);
        replica.skipped = read(&self.directory)?;
        replica.applying = Some(Default::default());
        Ok(replica)
    }

    fn examine_with(&self, replica: Replica, max_wait: Duration) -> Result<LogExamination, SkipError> {
        let mut examination = LogExamination {
            faulty: None,
            snapshot_end: replica.state.read().index(),
            log_end: self.store.indexes().end,
        };
        let replica = Arc::new(replica);
        let applying = || replica.applying.as_ref().and_then(|applying| *applying.lock());
        let replay = {
            let store = self.store.clone();
            let replica = replica.clone();
            thread::Builder::new().spawn(move || LogEnd::replay(&store, &replica).map(drop))
        };
        let replay = replay.map_err(SkipError::Threads)?;
        let mut current = None;
        let mut since = Instant::now();
        while !replay.is_finished() {
            thread::sleep(POLL_INTERVAL);
            let position = applying();
            if position != current {
                current = position;
                since = Instant::now();
            }
            // Between two entries, the thread waits for the disk and has not locked the state.
            if let Some(position) = current.filter(|_| since.elapsed() > max_wait && replica.state.is_locked()) {
                examination.faulty = Some(self.describe(position, false)?);
                return Ok(examination);
            }
        }
        match replay.join() {
            Ok(replayed) => replayed?,
            Err(_) => examination.faulty = applying().map(|position| self.describe(position, true)).transpose()?,
        }
        Ok(examination)
    }

    fn describe(&self, position: CommandPosition, has_panicked: bool) -> Result<FailingCommand, SkipError> {
        let entry = read_commands(&self.store, position.entry)?;
        let batches = entry.iter().flat_map(|entry| entry.batches());
        let command = batches
            .flat_map(|batch| batch.commands.iter())
            .nth(position.command - 1);
        Ok(FailingCommand {
            position,
            has_panicked,
            description: command.map(describe_command).unwrap_or_default(),
        })
    }

    /// Makes the member skip a command from its next start on, and returns the file that says so. Without `force`,
    /// the command must be the faulty one of `examination`, or one that this member has not received yet.
    ///
    /// # Errors
    /// If the member must not skip the command, or the file cannot be written.
    pub fn skip(
        &self,
        position: CommandPosition,
        examination: &LogExamination,
        force: bool,
    ) -> Result<PathBuf, SkipError> {
        let path = self.directory.join(FILE_NAME);
        if read(&self.directory)?.contains(&position) {
            return Ok(path);
        }
        if position.entry <= examination.snapshot_end {
            return Err(SkipError::InSnapshot(position));
        }
        let is_faulty = examination
            .faulty
            .as_ref()
            .is_some_and(|faulty| faulty.position == position);
        if !is_faulty && position.entry < examination.log_end && !force {
            return Err(SkipError::NotFailing(position));
        }
        let append = || -> io::Result<()> {
            let mut file = fs::OpenOptions::new().create(true).append(true).open(&path)?;
            file.write_all(format!("{position}\n").as_bytes())?;
            file.sync_all()?;
            fs::File::open(&self.directory)?.sync_all()
        };
        append().map_err(|error| SkipError::File(path.clone(), error))?;
        Ok(path)
    }
}

fn describe_command(command: &Command) -> String {
    let path_of = |write: &WriteOp| match write {
        WriteOp::Create { path, .. }
        | WriteOp::CreateWithParents { path, .. }
        | WriteOp::Delete { path, .. }
        | WriteOp::SetData { path, .. }
        | WriteOp::SetAcl { path, .. }
        | WriteOp::Check { path, .. } => path[..path.floor_char_boundary(MAX_SHOWN_PATH_BYTES)].to_owned(),
        WriteOp::Reject(_) => String::new(),
    };
    let action = match &command.action {
        CommandAction::Write(write) => format!("a write to `{}`", path_of(write)),
        CommandAction::Multi(writes) => {
            let first = writes.first().map(path_of).unwrap_or_default();
            format!("a multi of {} writes, the first to `{first}`", writes.len())
        }
        CommandAction::Register(registration) => format!("a registration in `{}`", registration.key.directory),
        CommandAction::Audited(change) => match &change.note {
            Some(note) => format!("the change `{}`", note.event),
            None => "a change".to_owned(),
        },
        other => {
            let text = format!("{other:?}");
            format!("the command `{}`", text.split([' ', '(']).next().unwrap_or_default())
        }
    };
    let client = match orana_state::audit::describe_client(&command.identities) {
        [_, "", _] => "the server".to_owned(),
        [_, protocol, address] => format!("the {protocol} client at {address}"),
    };
    format!("{action} with {} bytes, from {client}", encoded_bytes(command))
}

#[cfg(test)]
mod tests {
    use orana_state::{AclEntry, InstanceChange, InstanceObserver, NodeLifetime};

    use super::*;
    use crate::{MemberConfig, MemberHandle};

    /// Stands for a fault in the code that applies commands.
    struct PanicAtPoison;

    impl InstanceObserver for PanicAtPoison {
        fn instance_changed(&self, _: &InstanceChange<'_>) {}

        fn path_changed(&self, path: &str, _: orana_state::Zxid, _: Option<orana_state::AccountId>) {
            assert_ne!(path, "/poison");
        }
    }

    fn examine(member: &StoppedMember) -> LogExamination {
        let replica = member.restore().expect("a state");
        replica.instance_observers.write().push(Arc::new(PanicAtPoison));
        member.examine_with(replica, Duration::from_secs(60)).expect("a log")
    }

    #[test]
    fn a_mistyped_position_is_rejected() {
        for (text, is_valid) in [
            ("1234.1.7322", true),
            ("1243.1.7322", false),
            ("1234.2.7322", false),
            ("1234.1", false),
        ] {
            assert_eq!(text.parse::<CommandPosition>().is_ok(), is_valid, "{text}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_command_that_panics_is_found_and_has_no_effect_after_it_is_skipped() {
        let directory = tempfile::tempdir().expect("a directory");
        let start = || MemberHandle::start(MemberConfig::new(directory.path()), watch::Sender::default());
        let member = start().await.expect("a start");
        for path in ["/before", "/poison", "/after"] {
            let write = WriteOp::Create {
                path: path.into(),
                data: None,
                acl: vec![AclEntry::open()],
                lifetime: NodeLifetime::Persistent,
                sequential: false,
            };
            member
                .propose(Command::of_server(CommandAction::Write(write)))
                .await
                .expect("a write");
        }
        let zxid = member.read(|state| state.zxid());
        member.stop(Duration::from_secs(60)).await;
        drop(member);

        let stopped = StoppedMember::open(directory.path()).expect("the data");
        let examination = examine(&stopped);
        let faulty = examination.faulty.clone().expect("a faulty command");
        assert!(
            faulty.has_panicked && faulty.description.contains("a write to `/poison`"),
            "{faulty:?}"
        );
        let healthy = CommandPosition {
            entry: faulty.position.entry + 1,
            command: 1,
        };
        assert!(matches!(
            stopped.skip(healthy, &examination, false),
            Err(SkipError::NotFailing(_))
        ));
        stopped.skip(faulty.position, &examination, false).expect("a file");
        assert!(examine(&stopped).faulty.is_none());
        drop(stopped);

        let member = start().await.expect("a start");
        member.read(|state| {
            let exist = ["/before", "/poison", "/after"].map(|path| state.node(path).is_some());
            assert_eq!((exist, state.zxid()), ([true, false, true], zxid));
        });
    }
}
