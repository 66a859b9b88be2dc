//! The system calls of a server, recorded with `strace`: received data, writes to files, flushes and
//! sent data, in order. Does not interpret the data.

use std::{
    collections::HashMap,
    fs::File,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::Signal;

use crate::host::process::ChildProcess;
use crate::scenario::eventually;

/// The recorded system calls.
const TRACED_CALLS: &str = "read,readv,recvfrom,recvmsg,write,pwrite64,writev,pwritev,sendto,sendmsg,fsync,fdatasync,sync_file_range,msync,sendfile,splice";

/// Time for the tracer to record the ends of the last calls.
const DETACH_DELAY: Duration = Duration::from_millis(500);

/// A tracer that is attached to a process.
#[derive(Debug)]
pub struct SyscallTracer {
    process: ChildProcess,
    file: PathBuf,
}

/// The effect of a system call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SyscallEffect {
    /// Received bytes.
    Received(Vec<u8>),
    /// Wrote bytes to a file or socket.
    Sent(Vec<u8>),
    /// Flushed a file.
    Flushed,
}

/// A successful system call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyscallRecord {
    /// The path of the file, or the two ends of the socket, as the tracer prints them.
    pub target: String,
    /// The effect.
    pub effect: SyscallEffect,
    /// The line of the trace at which the call started.
    pub started: usize,
    /// The line of the trace at which the call had ended.
    pub ended: usize,
}

impl SyscallTracer {
    /// Traces all threads of `process` and writes the trace to `file`.
    pub fn attach(process: u32, file: &Path) -> Result<SyscallTracer> {
        SyscallTracer::start(process, file, &[format!("trace={TRACED_CALLS}")])
    }

    /// Makes each flush of `process` take `delay` longer, until the tracer is detached.
    pub fn delay_flushes(process: u32, file: &Path, delay: Duration) -> Result<SyscallTracer> {
        let injection = format!("inject=fsync,fdatasync:delay_exit={}", delay.as_micros());
        SyscallTracer::start(process, file, &["trace=fsync,fdatasync".to_owned(), injection])
    }

    /// Ends the tracing without reading the trace.
    pub fn stop(mut self) -> Result<()> {
        self.process.signal(Signal::INT)?;
        self.process.wait(Duration::from_secs(30)).map(drop)
    }

    fn start(process: u32, file: &Path, expressions: &[String]) -> Result<SyscallTracer> {
        let output = file.with_extension("said");
        let mut command = Command::new("strace");
        command
            .args(["-f", "-yy", "-xx", "-s", "4194304"])
            .args(expressions.iter().flat_map(|expression| ["-e", expression.as_str()]))
            .arg("-o")
            .arg(file)
            .args(["-p", &process.to_string()])
            .stdin(Stdio::null())
            .stderr(File::create(&output)?);
        let mut tracer = ChildProcess::start(&mut command, "strace (install it with `apt-get install strace`)")?;
        eventually(Duration::from_secs(10), || {
            let text = std::fs::read_to_string(&output)?;
            if let Some(status) = tracer.exit_status()? {
                bail!("strace ended with {status}: {text}");
            }
            ensure!(text.contains("attached"), "strace is not attached: {text}");
            Ok(())
        })?;
        // Existing threads are traced now. Threads that start at this moment follow shortly.
        thread::sleep(Duration::from_millis(100));
        Ok(SyscallTracer {
            process: tracer,
            file: file.to_owned(),
        })
    }

    /// Detaches the tracer and returns the recorded calls.
    pub fn detach(mut self) -> Result<Vec<SyscallRecord>> {
        // A client can receive a reply before the tracer records the end of the call that sent it.
        thread::sleep(DETACH_DELAY);
        self.process.signal(Signal::INT)?;
        self.process.wait(Duration::from_secs(20))?;
        let text = std::fs::read_to_string(&self.file)?;
        parse(&text)
    }
}

/// Parses a trace.
pub fn parse(text: &str) -> Result<Vec<SyscallRecord>> {
    let mut begun: HashMap<&str, (usize, String)> = HashMap::new();
    let mut calls = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let (thread, rest) = line.split_once(' ').context("a line without a thread")?;
        let rest = rest.trim_start();
        if rest.starts_with("+++") || rest.starts_with("---") {
            continue;
        }
        let (began, whole) = if let Some(beginning) = rest.strip_suffix(" <unfinished ...>") {
            begun.insert(thread, (number, beginning.to_owned()));
            continue;
        } else if rest.ends_with("<detached ...>") {
            continue;
        } else if let Some(end) = rest.strip_prefix("<... ") {
            // The trace may begin with the ends of calls that started earlier.
            let Some((began, mut whole)) = begun.remove(thread) else {
                continue;
            };
            let (_, end) = end.split_once(" resumed>").with_context(|| format!("`{rest}`"))?;
            whole.push_str(end);
            (began, whole)
        } else {
            (number, rest.to_owned())
        };
        if let Some((target, operation)) = parse_call(&whole)? {
            calls.push(SyscallRecord {
                target,
                effect: operation,
                started: began,
                ended: number,
            });
        }
    }
    calls.sort_by_key(|call| call.ended);
    Ok(calls)
}

/// Parses `name(FD<TARGET>, "\x..", …) = N`. Returns `None` if the call failed or transferred no bytes.
fn parse_call(call: &str) -> Result<Option<(String, SyscallEffect)>> {
    let (name, rest) = call.split_once('(').with_context(|| format!("not a call: `{call}`"))?;
    let (arguments, result) = rest
        .rsplit_once(" = ")
        .with_context(|| format!("no result: `{call}`"))?;
    let result = result.split_whitespace().next().unwrap_or_default();
    // The result of an interrupted call is `?`.
    let Ok(count) = result.parse::<i64>() else {
        return Ok(None);
    };
    let Ok(count) = usize::try_from(count) else {
        return Ok(None);
    };
    let Some(target) = target(arguments) else {
        return Ok(None);
    };
    let operation = match name {
        "fsync" | "fdatasync" => SyscallEffect::Flushed,
        "read" | "recvfrom" | "readv" | "recvmsg" if count > 0 => SyscallEffect::Received(bytes(arguments, count)?),
        "write" | "pwrite64" | "writev" | "pwritev" | "sendto" | "sendmsg" if count > 0 => {
            SyscallEffect::Sent(bytes(arguments, count)?)
        }
        _ => return Ok(None),
    };
    Ok(Some((target, operation)))
}

/// The target of the first file descriptor. The `>` of an arrow between two addresses does not end it.
fn target(arguments: &str) -> Option<String> {
    let (_, rest) = arguments.split_once('<')?;
    let bytes = rest.as_bytes();
    let end = (0..bytes.len()).find(|at| bytes[*at] == b'>' && (*at == 0 || bytes[*at - 1] != b'-'))?;
    let name = rest.get(..end)?;
    // Names can be hexadecimal as well.
    Some(match unescape(name) {
        Some(plain) if name.contains("\\x") => String::from_utf8_lossy(&plain).into_owned(),
        _ => name.to_owned(),
    })
}

/// The bytes of all quoted strings in the arguments, up to the number that was transferred.
fn bytes(arguments: &str, count: usize) -> Result<Vec<u8>> {
    let mut found = Vec::new();
    for (place, piece) in arguments.split('"').enumerate() {
        if place % 2 == 1 {
            found.extend(unescape(piece).with_context(|| format!("not hexadecimal: `{piece:.40}`"))?);
        } else if place > 0 {
            ensure!(
                !piece.starts_with("..."),
                "the tracer cut a string off: `{arguments:.80}`"
            );
        }
    }
    ensure!(
        found.len() >= count,
        "{} bytes are shown of {count}: `{arguments:.80}`",
        found.len()
    );
    found.truncate(count);
    Ok(found)
}

fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut found = Vec::with_capacity(text.len() / 4);
    let mut rest = text;
    while let Some(next) = rest.chars().next() {
        match rest.strip_prefix("\\x") {
            Some(hex) => {
                found.push(u8::from_str_radix(hex.get(..2)?, 16).ok()?);
                rest = hex.get(2..)?;
            }
            None => {
                found.extend(next.to_string().as_bytes());
                rest = rest.get(next.len_utf8()..)?;
            }
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_another_thread_interrupts_is_joined() {
        let text = "\
7 fdatasync(9</d/0.jnl> <unfinished ...>
8 recvfrom(5<TCP:[127.0.0.1:1->127.0.0.1:2]>, \"\\x61\\x62\", 4096, 0, NULL, NULL) = 2
7 <... fdatasync resumed>) = 0
8 writev(5<TCP:[127.0.0.1:1->127.0.0.1:2]>, [{iov_base=\"\\x01\", iov_len=1}, {iov_base=\"\\x02\\x03\", iov_len=2}], 2) = 3
8 recvfrom(5<TCP:[127.0.0.1:1->127.0.0.1:2]>, 0x7f, 4096, 0, NULL, NULL) = -1 EAGAIN (Resource temporarily unavailable)
";
        let calls = parse(text).expect("calls");
        let socket = "TCP:[127.0.0.1:1->127.0.0.1:2]";
        let call = |target: &str, operation, began, ended| SyscallRecord {
            target: target.into(),
            effect: operation,
            started: began,
            ended,
        };
        assert_eq!(
            calls,
            [
                call(socket, SyscallEffect::Received(b"ab".to_vec()), 1, 1),
                call("/d/0.jnl", SyscallEffect::Flushed, 0, 2),
                call(socket, SyscallEffect::Sent(vec![1, 2, 3]), 3, 3),
            ]
        );
    }
}
