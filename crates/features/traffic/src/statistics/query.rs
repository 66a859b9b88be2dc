//! A question about statistics, and the numbers of its answer. Times are minutes since 1970.

use orana_api::monitor::{CallStatistics, Grouping, TopRow};
use orana_core::{NamespaceId, Timestamp};
use orana_member::{MemberQuery, QueryEncoding};
use serde::{Deserialize, Serialize};

pub(super) fn minute_of(time: Timestamp) -> u32 {
    u32::try_from(time.as_secs() / 60).unwrap_or_default()
}

pub(super) fn start_of_minute(minute: u32) -> Timestamp {
    Timestamp::from_secs(i64::from(minute) * 60)
}

/// What the rows of a query stand for.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GroupBy {
    /// One row for each service.
    Service,
    /// Names are `SERVICE METHOD`.
    Method,
    /// One row for each application.
    Application,
    /// One row for each host.
    Host,
    /// Names are `APPLICATION SERVICE`.
    CallerAndService,
    /// One row for all calls.
    #[default]
    Nothing,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct SeriesQuery {
    pub(super) by: GroupBy,
    /// Whether the names of the groups begin with their namespace and a space.
    pub(super) is_by_namespace: bool,
    pub(super) namespace: Option<NamespaceId>,
    /// The side that has reported the calls.
    pub(super) is_consumer: Option<bool>,
    pub(super) service: Option<String>,
    pub(super) method: Option<String>,
    /// The application that has reported the calls.
    pub(super) application: Option<String>,
    /// Host or address of the provider.
    pub(super) host: Option<String>,
    pub(super) from: u32,
    /// Exclusive.
    pub(super) to: u32,
    pub(super) step: u32,
}

/// The name of a group, the first minute of a step, and its calls.
pub(super) type SeriesPoint = (String, u32, CallTotals);

impl MemberQuery for SeriesQuery {
    const NAME: &'static str = "call-statistics";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Vec<SeriesPoint>;
}

impl From<Grouping> for GroupBy {
    fn from(grouping: Grouping) -> GroupBy {
        match grouping {
            Grouping::Service => GroupBy::Service,
            Grouping::Method => GroupBy::Method,
            Grouping::Application => GroupBy::Application,
            Grouping::Host => GroupBy::Host,
            Grouping::CallerAndService => GroupBy::CallerAndService,
        }
    }
}

impl GroupBy {
    pub(super) fn name(self, [service, method, application, host]: [&str; 4]) -> String {
        match self {
            GroupBy::Service => service.to_owned(),
            GroupBy::Method => format!("{service} {method}"),
            GroupBy::Application => application.to_owned(),
            GroupBy::Host => host.to_owned(),
            GroupBy::CallerAndService => format!("{application} {service}"),
            GroupBy::Nothing => String::new(),
        }
    }

    /// Builds a row of a top list from a key that [`GroupBy::name`] returned. Application names can contain spaces, so
    /// the last space is the separator.
    pub(super) fn row(self, name: &str, calls: CallStatistics) -> TopRow {
        let mut row = TopRow {
            name: name.to_owned(),
            service: None,
            method: None,
            application: None,
            calls,
        };
        let pair = name
            .rsplit_once(' ')
            .map(|(first, second)| (first.to_owned(), second.to_owned()));
        match self {
            GroupBy::Service => row.service = Some(name.to_owned()),
            GroupBy::Method => (row.service, row.method) = pair.unzip(),
            GroupBy::Application => row.application = Some(name.to_owned()),
            GroupBy::CallerAndService => (row.application, row.service) = pair.unzip(),
            GroupBy::Host | GroupBy::Nothing => {}
        }
        row
    }
}

/// Dubbo reports only sums and maxima, so there are no percentiles. Stored by position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CallTotals {
    pub(crate) calls: u64,
    pub(super) elapsed_ms: u64,
    pub(super) errors: u32,
    pub(super) slowest_ms: u32,
    pub(super) most_concurrent: u32,
}

impl CallTotals {
    /// Adds the calls of `other`.
    pub fn add(&mut self, other: &CallTotals) {
        self.calls = self.calls.saturating_add(other.calls);
        self.elapsed_ms = self.elapsed_ms.saturating_add(other.elapsed_ms);
        self.errors = self.errors.saturating_add(other.errors);
        self.slowest_ms = self.slowest_ms.max(other.slowest_ms);
        self.most_concurrent = self.most_concurrent.max(other.most_concurrent);
    }

    /// The statistics of a period of this length.
    pub fn describe(&self, minutes: u32) -> CallStatistics {
        let ratio = |part: u64, whole: u64| (part as f64 / whole.max(1) as f64 * 1e5).round() / 1e5;
        CallStatistics {
            calls: Some(self.calls),
            calls_per_minute: Some(ratio(self.calls, minutes.into())),
            errors: Some(self.errors),
            error_share: Some(ratio(self.errors.into(), self.calls)),
            average_ms: Some(ratio(self.elapsed_ms, self.calls)),
            slowest_ms: Some(self.slowest_ms),
            most_concurrent: Some(self.most_concurrent),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_fields_that_it_is_grouped_by() {
        for (by, expected) in [
            (GroupBy::Service, [Some("a.B::"), None, None]),
            (GroupBy::Method, [Some("a.B::"), Some("find"), None]),
            (GroupBy::Application, [None, None, Some("web shop")]),
            (GroupBy::CallerAndService, [Some("a.B::"), None, Some("web shop")]),
            (GroupBy::Host, [None, None, None]),
        ] {
            let name = by.name(["a.B::", "find", "web shop", "h:1"]);
            let row = by.row(&name, CallStatistics::default());
            let fields = [
                row.service.as_deref(),
                row.method.as_deref(),
                row.application.as_deref(),
            ];
            assert_eq!(fields, expected, "{name}");
        }
    }
}
