//! Outlier ejection: stops calling an endpoint for some time if it fails while the other endpoints
//! work.
//!
//! There are two triggers: a number of consecutive failures, and a success rate far below the average.
//! Each further ejection of an endpoint lasts longer. Only a limited percentage of endpoints is ejected
//! at the same time: if all of them fail, the cause is elsewhere, and fewer endpoints would not help.
//! The names follow Envoy, since Dubbo has no such feature.
//!
//! Each endpoint counts its calls in its own [`OutlierRecord`]. One [`OutlierDetector`] per provider
//! list decides.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_core::{Backoff, ServiceUrl};
use parking_lot::Mutex;

use crate::call_outcome::{CallOutcome, HealthSignal};

/// When endpoints are ejected, and how many at the same time.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct OutlierSettings {
    /// Ejects after this many failed calls in a row. 0 disables the check.
    pub(crate) consecutive_failures: u32,
    /// Duration of the first ejection. Each further ejection lasts twice as long as the one before.
    pub(crate) base_ejection_time: Duration,
    /// Maximum duration of an ejection.
    pub(crate) max_ejection_time: Duration,
    /// Maximum percentage of ejected endpoints, rounded down.
    pub(crate) max_ejection_percent: u8,
    /// How often success rates are compared.
    pub(crate) interval: Duration,
    /// Success rates are only compared if at least this many endpoints have enough calls.
    pub(crate) minimum_hosts: u32,
    /// Minimum number of calls in the interval for an endpoint to be compared.
    pub(crate) minimum_calls: u32,
    /// An endpoint is ejected if its success rate is this many standard deviations below the mean.
    pub(crate) deviation_factor: f64,
}

impl Default for OutlierSettings {
    fn default() -> OutlierSettings {
        OutlierSettings {
            consecutive_failures: 5,
            base_ejection_time: Duration::from_secs(30),
            max_ejection_time: Duration::from_secs(300),
            max_ejection_percent: 50,
            interval: Duration::from_secs(10),
            minimum_hosts: 5,
            minimum_calls: 100,
            deviation_factor: 1.9,
        }
    }
}

impl OutlierSettings {
    /// Reads the settings from the URL of a consumer. `None` unless it contains `outlier=true`.
    ///
    /// Further keys, with times in milliseconds: `outlier.consecutive`, `outlier.ejection`,
    /// `outlier.longest`, `outlier.percent`, `outlier.interval`, `outlier.hosts`, `outlier.calls`.
    pub(crate) fn from_url(url: &ServiceUrl) -> Option<OutlierSettings> {
        let default = OutlierSettings::default();
        url.flag_or("outlier", false).then(|| OutlierSettings {
            consecutive_failures: url.number_or("outlier.consecutive", default.consecutive_failures),
            base_ejection_time: url.millis_or("outlier.ejection", default.base_ejection_time),
            max_ejection_time: url.millis_or("outlier.longest", default.max_ejection_time),
            max_ejection_percent: url.number_or("outlier.percent", default.max_ejection_percent).min(100),
            interval: url.millis_or("outlier.interval", default.interval),
            minimum_hosts: url.number_or("outlier.hosts", default.minimum_hosts),
            minimum_calls: url.number_or("outlier.calls", default.minimum_calls),
            deviation_factor: default.deviation_factor,
        })
    }
}

/// Call results and ejections of one endpoint. Lock-free.
#[derive(Debug)]
pub(crate) struct OutlierRecord {
    /// Reference point for the times below.
    epoch: Instant,
    consecutive_failures: AtomicU32,
    /// Successful calls in the current interval.
    healthy: AtomicU32,
    failed: AtomicU32,
    /// Milliseconds since the epoch. 0 if the endpoint was never ejected.
    ejected_until: AtomicU64,
    /// Number of ejections, reduced by one for each interval in which the endpoint was not ejected.
    ejections: AtomicU32,
}

impl OutlierRecord {
    /// Creates the record of a new endpoint.
    pub(crate) fn new(now: Instant) -> OutlierRecord {
        OutlierRecord {
            epoch: now,
            consecutive_failures: AtomicU32::new(0),
            healthy: AtomicU32::new(0),
            failed: AtomicU32::new(0),
            ejected_until: AtomicU64::new(0),
            ejections: AtomicU32::new(0),
        }
    }

    /// Whether the endpoint is ejected at `now`. One atomic load.
    pub(crate) fn is_ejected(&self, now: Instant) -> bool {
        self.ejected_until.load(Ordering::Relaxed) > self.millis(now)
    }

    fn millis(&self, now: Instant) -> u64 {
        let since = now.saturating_duration_since(self.epoch);
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    /// Counts a call. Returns the number of consecutive failures.
    fn count(&self, signal: HealthSignal) -> u32 {
        match signal {
            HealthSignal::Healthy => {
                self.healthy.fetch_add(1, Ordering::Relaxed);
                // Written only if it changes, so that successful calls do not invalidate the cache
                // line.
                if self.consecutive_failures.load(Ordering::Relaxed) != 0 {
                    self.consecutive_failures.store(0, Ordering::Relaxed);
                }
                0
            }
            HealthSignal::Faulty => {
                self.failed.fetch_add(1, Ordering::Relaxed);
                self.consecutive_failures
                    .fetch_add(1, Ordering::Relaxed)
                    .saturating_add(1)
            }
            HealthSignal::Neutral => 0,
        }
    }

    /// The success rate of the interval that ends, if there were enough calls. Starts the next
    /// interval.
    fn success_rate(&self, minimum: u32) -> Option<f64> {
        let healthy = self.healthy.swap(0, Ordering::Relaxed);
        let faulty = self.failed.swap(0, Ordering::Relaxed);
        let calls = u64::from(healthy) + u64::from(faulty);
        (calls > 0 && calls >= u64::from(minimum)).then(|| f64::from(healthy) / calls as f64)
    }

    fn eject(&self, settings: &OutlierSettings, now: Instant) {
        let before = self.ejections.fetch_add(1, Ordering::Relaxed);
        let duration = Backoff::new(settings.base_ejection_time, settings.max_ejection_time).delay(before);
        let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        self.ejected_until
            .store(self.millis(now).saturating_add(millis), Ordering::Relaxed);
        self.consecutive_failures.store(0, Ordering::Relaxed);
    }
}

/// Decides on ejections for the endpoints of one list.
///
/// The picker skips endpoints whose record is ejected. Each finished attempt is recorded, and success
/// rates are compared once per interval.
#[derive(Debug)]
pub(crate) struct OutlierDetector {
    settings: OutlierSettings,
    epoch: Instant,
    /// Milliseconds since the epoch.
    next_sweep: AtomicU64,
    /// Held while an ejection is decided. Otherwise two threads could exceed the maximum together.
    ejection_lock: Mutex<()>,
}

impl OutlierDetector {
    /// Creates a detector for a new list.
    pub(crate) fn new(settings: OutlierSettings, now: Instant) -> OutlierDetector {
        OutlierDetector {
            next_sweep: AtomicU64::new(u64::try_from(settings.interval.as_millis()).unwrap_or(u64::MAX)),
            settings,
            epoch: now,
            ejection_lock: Mutex::new(()),
        }
    }

    /// Records the result of a call, and ejects the endpoint after too many consecutive failures.
    /// `fleet` returns the records of all endpoints in the list and is only called in that case.
    /// Returns whether the endpoint was ejected now.
    pub(crate) fn record<'a, F>(
        &self,
        record: &OutlierRecord,
        outcome: CallOutcome,
        now: Instant,
        fleet: impl FnOnce() -> F,
    ) -> bool
    where
        F: IntoIterator<Item = &'a OutlierRecord>,
    {
        let consecutive_failures = record.count(outcome.health_signal());
        if self.settings.consecutive_failures == 0
            || consecutive_failures < self.settings.consecutive_failures
            || record.is_ejected(now)
        {
            return false;
        }
        let _guard = self.ejection_lock.lock();
        self.try_eject(record, now, fleet())
    }

    /// Whether the interval is over. Returns `true` to one caller only, which must then call
    /// [`OutlierDetector::sweep`].
    pub(crate) fn sweep_due(&self, now: Instant) -> bool {
        let since = u64::try_from(now.saturating_duration_since(self.epoch).as_millis()).unwrap_or(u64::MAX);
        let due = self.next_sweep.load(Ordering::Relaxed);
        let interval = u64::try_from(self.settings.interval.as_millis()).unwrap_or(u64::MAX);
        let next = since.saturating_add(interval.max(1));
        since >= due
            && self
                .next_sweep
                .compare_exchange(due, next, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok()
    }

    /// Compares the success rates of the interval, ejects endpoints that are far below the mean, and
    /// starts the next interval. Returns the number of ejected endpoints.
    pub(crate) fn sweep(&self, fleet: &[&OutlierRecord], now: Instant) -> usize {
        let _guard = self.ejection_lock.lock();
        let rates: Vec<(&OutlierRecord, f64)> = fleet
            .iter()
            .filter_map(|record| Some((*record, record.success_rate(self.settings.minimum_calls)?)))
            .collect();
        for record in fleet.iter().filter(|record| !record.is_ejected(now)) {
            let decrement = |ejections: u32| ejections.checked_sub(1);
            // An error means that the counter is 0 already.
            let _ = record
                .ejections
                .try_update(Ordering::Relaxed, Ordering::Relaxed, decrement);
        }
        let hosts = u32::try_from(rates.len()).unwrap_or(u32::MAX);
        if hosts < self.settings.minimum_hosts.max(2) {
            return 0;
        }
        let count = f64::from(hosts);
        let mean = rates.iter().map(|(_, rate)| rate).sum::<f64>() / count;
        let variance = rates.iter().map(|(_, rate)| (rate - mean).powi(2)).sum::<f64>() / count;
        let bound = mean - self.settings.deviation_factor * variance.sqrt();
        let mut outliers: Vec<_> = rates.into_iter().filter(|(_, rate)| *rate < bound).collect();
        // Worst first, since the maximum may not allow all of them.
        outliers.sort_by(|(_, a), (_, b)| a.total_cmp(b));
        outliers
            .into_iter()
            .filter(|(record, _)| !record.is_ejected(now) && self.try_eject(record, now, fleet.iter().copied()))
            .count()
    }

    /// Ejects the endpoint unless the maximum is reached. The caller holds the lock.
    fn try_eject<'a>(
        &self,
        record: &OutlierRecord,
        now: Instant,
        fleet: impl IntoIterator<Item = &'a OutlierRecord>,
    ) -> bool {
        let (mut all, mut out) = (0_u64, 0_u64);
        for other in fleet {
            all += 1;
            out += u64::from(other.is_ejected(now));
        }
        // At least one endpoint always stays in use.
        let maximum = (all * u64::from(self.settings.max_ejection_percent) / 100).min(all.saturating_sub(1));
        let ejected = out < maximum && !record.is_ejected(now);
        if ejected {
            record.eject(&self.settings, now);
        }
        ejected
    }
}

#[cfg(test)]
mod tests;
