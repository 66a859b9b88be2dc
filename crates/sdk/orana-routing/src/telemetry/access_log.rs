//! `accesslog`: logs a line for each call that a provider serves
//! (`org.apache.dubbo.rpc.filter.AccessLogFilter`).
//!
//! | value | destination |
//! |---|---|
//! | absent, empty, `false` | none, the filter is not active |
//! | `true`, `default` | the log of the program, target `dubbo.accesslog` |
//! | a path | this file if it is allowed, otherwise the log of the program |
//!
//! A path is allowed if the program has an [`AccessLog`] and the URL contains `accesslog.fixed.path=false`.
//! The program must opt in, since overrides can change the path.

mod line;
mod rotation;
mod writer;

use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, ServiceUrl};

use self::line::AccessLogLine;
use self::writer::local_time;
pub use self::writer::{AccessLog, AccessLogLimits};
use crate::call_context::CallContext;

/// Logs the calls of the service of the URL.
pub(crate) struct AccessLogFilter {
    url: ServiceUrl,
    call_context: Arc<dyn CallContext>,
    file: Option<(Arc<AccessLog>, Arc<Path>)>,
}

impl AccessLogFilter {
    /// `None` if the URL does not enable the access log.
    pub(crate) fn new(
        url: &ServiceUrl,
        log: Option<&Arc<AccessLog>>,
        context: &Arc<dyn CallContext>,
    ) -> Option<AccessLogFilter> {
        let value = url.parameter("accesslog").map(str::trim).unwrap_or_default();
        if value.is_empty() || value.eq_ignore_ascii_case("false") {
            return None;
        }
        let default = ["true", "default"].iter().any(|word| value.eq_ignore_ascii_case(word));
        let fixed = url.flag_or("accesslog.fixed.path", true);
        let file = match log {
            _ if default => None,
            Some(log) if !fixed => Some((Arc::clone(log), Arc::from(Path::new(value)))),
            _ => {
                tracing::warn!(
                    path = value,
                    service = url.interface().unwrap_or_default(),
                    "access log path ignored, lines go to the application log; \
                     to use the path, call `Application::access_log_files`"
                );
                None
            }
        };
        Some(AccessLogFilter {
            url: url.clone(),
            call_context: Arc::clone(context),
            file,
        })
    }

    fn log_call(&self, invocation: &Invocation, received_at: SystemTime, responded_at: SystemTime) {
        let line = AccessLogLine {
            received_at: local_time(received_at),
            responded_at: local_time(responded_at),
            caller: self.call_context.caller(),
            url: &self.url,
            invocation,
            call_context: &*self.call_context,
        };
        match &self.file {
            Some((log, path)) => log.write(path, line.format(), line.responded_at.date_naive()),
            None if tracing::enabled!(target: "dubbo.accesslog", tracing::Level::INFO) => {
                let interface = self.url.interface().unwrap_or_default();
                tracing::info!(target: "dubbo.accesslog", interface, "{}", line.format());
            }
            None => {}
        }
    }
}

impl Filter for AccessLogFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let received_at = SystemTime::now();
        Box::pin(async move {
            let result = next.invoke(invocation).await;
            self.log_call(invocation, received_at, SystemTime::now());
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use orana_core::RpcReply;

    use super::*;
    use crate::call_context::NoCallContext;
    use crate::testing::invokers::{answering, call, url};

    fn filter(parameters: &str, log: Option<&Arc<AccessLog>>) -> Option<AccessLogFilter> {
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        AccessLogFilter::new(&url(parameters), log, &context)
    }

    #[test]
    fn a_path_is_used_only_if_the_program_allows_it() {
        let log = Arc::new(AccessLog::start().unwrap());
        let to_file = |parameters: &str| filter(parameters, Some(&log)).map(|filter| filter.file.is_some());
        for (parameters, expected) in [
            ("", None),
            ("accesslog=false", None),
            ("accesslog=true", Some(false)),
            ("accesslog=default&accesslog.fixed.path=false", Some(false)),
            ("accesslog=/tmp/x.log", Some(false)),
            ("accesslog=/tmp/x.log&accesslog.fixed.path=true", Some(false)),
            ("accesslog=/tmp/x.log&accesslog.fixed.path=false", Some(true)),
        ] {
            assert_eq!(to_file(parameters), expected, "{parameters}");
        }
        let without = filter("accesslog=/tmp/x.log&accesslog.fixed.path=false", None);
        assert!(without.unwrap().file.is_none());
    }

    #[tokio::test]
    async fn every_call_writes_one_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("logs/access.log");
        let log = Arc::new(AccessLog::start().unwrap());
        let filter = filter(
            &format!(
                "group=g&version=1.0&accesslog={}&accesslog.fixed.path=false",
                path.display()
            ),
            Some(&log),
        );
        let filter = filter.unwrap();
        let service = answering(|| Ok(RpcReply::null()));
        for _ in 0..3 {
            filter.invoke(&service, &call("say")).await.unwrap();
        }
        drop((filter, log));
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text.lines().count(), 3);
        for line in text.lines() {
            assert!(
                line.ends_with(" -> 127.0.0.1:20880 - g/i:1.0 say(java.lang.String,int) []"),
                "{line}"
            );
        }
    }

    /// Runs itself again in a process with another time zone.
    #[tokio::test]
    async fn lines_in_a_file_and_in_the_program_log_have_the_local_time() {
        const ZONE: &str = "<+05>-5";
        if std::env::var("TZ").as_deref() != Ok(ZONE) {
            let name = std::thread::current().name().unwrap().to_owned();
            let mut test = std::process::Command::new(std::env::current_exe().unwrap());
            let output = test.args([&*name, "--exact"]).env("TZ", ZONE).output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout);
            assert!(output.status.success() && text.contains("1 passed"), "{text}");
            return;
        }
        let directory = tempfile::tempdir().unwrap();
        let (in_file, program_log) = (directory.path().join("file"), directory.path().join("program"));
        let output = std::fs::File::create(&program_log).unwrap();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(output).finish();
        let _guard = tracing::subscriber::set_default(subscriber);
        let service = answering(|| Ok(RpcReply::null()));
        let log = Arc::new(AccessLog::start().unwrap());
        for destination in ["true", in_file.to_str().unwrap()] {
            let parameters = format!("accesslog={destination}&accesslog.fixed.path=false");
            let filter = filter(&parameters, Some(&log)).unwrap();
            filter.invoke(&service, &call("say")).await.unwrap();
        }
        drop(log);
        for path in [in_file, program_log] {
            let text = std::fs::read_to_string(&path).unwrap();
            let time = text.split(['[', ']']).nth(1).unwrap();
            let time = chrono::NaiveDateTime::parse_from_str(time, "%Y-%m-%d %H:%M:%S%.f").unwrap();
            let ahead = time - chrono::Utc::now().naive_utc();
            assert!((295..=300).contains(&ahead.num_minutes()), "{text}");
        }
    }
}
