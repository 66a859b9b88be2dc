//! The statistics of each candidate for the called method, looked up once per routing result.

use std::sync::Arc;

use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint::{Endpoint, MethodStatistics};

/// In the order of the candidates. Clones share the data.
#[derive(Clone)]
pub(super) struct CandidateStatistics(Arc<[Arc<MethodStatistics>]>);

impl CandidateStatistics {
    /// Looks up the statistics for the method of `call`.
    pub(super) fn new(call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> CandidateStatistics {
        CandidateStatistics(
            candidates
                .iter()
                .map(|endpoint| method_statistics(call, endpoint))
                .collect(),
        )
    }

    /// The statistics of the candidate at `index`.
    pub(super) fn get(&self, index: usize) -> Option<&MethodStatistics> {
        self.0.get(index).map(|statistics| &**statistics)
    }
}

/// Applies `read` to the statistics of one candidate. Uses `cached` if the candidates are a complete
/// routing result, and looks the statistics up otherwise.
pub(super) fn read<T>(
    cached: Option<&CandidateStatistics>,
    call: &RoutingCall<'_>,
    index: usize,
    endpoint: &Arc<Endpoint>,
    read: impl FnOnce(&MethodStatistics) -> T,
) -> T {
    match cached.and_then(|cached| cached.get(index)) {
        Some(statistics) => read(statistics),
        None => read(&method_statistics(call, endpoint)),
    }
}

fn method_statistics(call: &RoutingCall<'_>, endpoint: &Arc<Endpoint>) -> Arc<MethodStatistics> {
    endpoint.statistics().method(&call.method)
}
