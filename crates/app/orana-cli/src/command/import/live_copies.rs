//! Copies of live registrations in the destination. They belong to a lease of the import, and the server
//! replaces each one as soon as its application registers there.

use std::time::{Duration, Instant};

use orana_api::imports::{CopyRequest, RegistrationCopy};

use super::report::ImportReport;
use crate::args::server_args::{CHANGE_TIMEOUT, ServerArgs};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// Time for which the copies stay after the import has ended, or the other registry is gone.
pub(super) const COPY_TTL: Duration = Duration::from_secs(120);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(20);
/// Limits of one request.
const MAX_COPIES: usize = 500;
const MAX_BYTES: usize = 512 << 10;

#[derive(Default)]
pub(super) struct LiveCopies {
    lease: Option<String>,
    renewed: Option<Instant>,
    waiting: CopyRequest,
    waiting_bytes: usize,
}

impl LiveCopies {
    /// The path of the lease, if there are copies.
    pub(super) fn lease(&self) -> Option<String> {
        self.lease.clone()
    }

    /// Removes all copies of a lease.
    pub(super) async fn end(server: &ServerArgs, lease: &str) -> Result<(), CommandError> {
        match server.api(CHANGE_TIMEOUT)?.end_lease(lease).await {
            Err(error) if error.is_not_found() => Ok(()),
            ended => Ok(ended?),
        }
    }

    /// Copies a registration, or updates its copy.
    pub(super) async fn insert(
        &mut self,
        server: &ServerArgs,
        copy: RegistrationCopy,
        report: &mut ImportReport,
    ) -> Result<(), CommandError> {
        self.waiting_bytes += size(&copy);
        self.waiting.copies.push(copy);
        if self.waiting.copies.len() >= MAX_COPIES || self.waiting_bytes >= MAX_BYTES {
            self.flush(server, report).await?;
        }
        Ok(())
    }

    /// Removes the copy of a registration. The server applies the removals of a request first, so an earlier insertion
    /// of the same registration must have been flushed.
    pub(super) async fn remove(
        &mut self,
        server: &ServerArgs,
        copy: RegistrationCopy,
        report: &mut ImportReport,
    ) -> Result<(), CommandError> {
        self.waiting_bytes += size(&copy);
        self.waiting.removed.push(copy);
        if self.waiting.removed.len() >= MAX_COPIES || self.waiting_bytes >= MAX_BYTES {
            self.flush(server, report).await?;
        }
        Ok(())
    }

    /// Sends all changes to the server.
    pub(super) async fn flush(&mut self, server: &ServerArgs, report: &mut ImportReport) -> Result<(), CommandError> {
        let mut request = std::mem::take(&mut self.waiting);
        self.waiting_bytes = 0;
        if request.copies.is_empty() && request.removed.is_empty() {
            return Ok(());
        }
        request.lease = match &self.lease {
            Some(lease) => lease.clone(),
            None => self.grant(server).await?,
        };
        let response = match server.api(CHANGE_TIMEOUT)?.copy_registrations(&request).await {
            Err(error) if error.is_not_found() => return Err(self.lose_lease()),
            response => response?,
        };
        for rejected in response.rejected {
            report.fail(&rejected.name, &rejected.reason);
        }
        Ok(())
    }

    async fn grant(&mut self, server: &ServerArgs) -> Result<String, CommandError> {
        let granted = server.api(CHANGE_TIMEOUT)?.grant_lease(COPY_TTL).await?;
        self.renewed = Some(Instant::now());
        self.lease = Some(granted.lease.clone());
        Ok(granted.lease)
    }

    /// Everything is copied again when the caller has connected again.
    fn lose_lease(&mut self) -> CommandError {
        self.lease = None;
        let message = "the lease of the copied registrations has expired; run the import again";
        CommandError::new(FailureKind::Unreachable, message)
    }

    pub(super) async fn renew_if_due(&mut self, server: &ServerArgs) -> Result<(), CommandError> {
        if self
            .renewed
            .is_some_and(|renewed| renewed.elapsed() >= RENEWAL_INTERVAL)
        {
            self.renew(server).await?;
        }
        Ok(())
    }

    /// Gives the copies their full time, and tells how long that is.
    pub(super) async fn finish(&mut self, server: &ServerArgs) -> Result<(), CommandError> {
        if self.lease.is_none() {
            return Ok(());
        }
        self.renew(server).await?;
        print::note(format_args!(
            "the copied registrations stay for {} minutes, or until their applications register here",
            COPY_TTL.as_secs() / 60
        ));
        Ok(())
    }

    /// Gives the copies their full time.
    pub(super) async fn renew(&mut self, server: &ServerArgs) -> Result<(), CommandError> {
        let Some(lease) = &self.lease else {
            return Ok(());
        };
        match server.api(CHANGE_TIMEOUT)?.renew_lease(lease).await {
            Ok(_) => {
                self.renewed = Some(Instant::now());
                Ok(())
            }
            Err(error) if error.is_not_found() => Err(self.lose_lease()),
            Err(error) => Err(error.into()),
        }
    }
}

/// About the number of bytes in the request. Texts with quotation marks become longer.
fn size(copy: &RegistrationCopy) -> usize {
    let text = match copy {
        RegistrationCopy::ZooKeeper { path, data } => path.len() + 2 * data.len(),
        RegistrationCopy::Nacos { instance, .. } => instance.to_string().len(),
        RegistrationCopy::Eureka { registration, .. } => 2 * registration.len(),
    };
    text + 200
}
