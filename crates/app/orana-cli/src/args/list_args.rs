//! The options that select the rows of a list.

use clap::Args;
use orana_api::PointInTime;
use orana_core::NamespaceId;

use crate::args::grammar::parse_time;
use crate::args::namespace_args::{AllNamespacesArgs, NamespaceArgs};
use crate::args::operator_args::OperatorArgs;
use crate::failure::CommandError;

#[derive(Args)]
pub(crate) struct ScopeArgs {
    #[command(flatten)]
    namespace: NamespaceArgs,
    #[command(flatten)]
    all: AllNamespacesArgs,
    #[command(flatten)]
    pub(crate) client: OperatorArgs,
}

#[derive(Args)]
pub(crate) struct PeriodArgs {
    /// Start of the time range: a duration such as 30m or 2d, or a time such as 2026-01-31T08:00:00Z
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) since: Option<PointInTime>,
    /// Maximum number of rows, up to 1000
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub(crate) limit: u32,
}

impl ScopeArgs {
    /// The namespace filter for a request about `subject`, which may be a service ID.
    pub(crate) fn namespace(&self, subject: Option<&str>) -> Result<Option<NamespaceId>, CommandError> {
        self.all.or(|| self.namespace.of_subject(&self.client, subject))
    }
}
