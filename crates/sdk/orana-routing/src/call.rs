//! A call as routers and load balancers see it: method, consumer, time and a random number.

use std::borrow::Cow;

use orana_core::{Invocation, ServiceUrl};

use crate::clock::EpochMillis;

/// The input of every routing and load-balancing decision. Time and randomness enter only here, so
/// decisions can be tested.
#[derive(Clone, Debug)]
pub struct RoutingCall<'a> {
    /// The invocation.
    pub invocation: &'a Invocation,
    /// The called method. For a generic call, the method that its arguments name
    /// ([`Invocation::effective_method_name`]).
    pub method: Cow<'a, str>,
    /// The consumer URL with overrides applied.
    pub consumer: &'a ServiceUrl,
    /// The current time.
    pub now: EpochMillis,
    /// A uniformly distributed random number.
    pub random: u64,
}

impl<'a> RoutingCall<'a> {
    /// Describes a call of `invocation` by `consumer`.
    pub fn new(invocation: &'a Invocation, consumer: &'a ServiceUrl, now: EpochMillis, random: u64) -> RoutingCall<'a> {
        RoutingCall {
            method: invocation.effective_method_name(),
            invocation,
            consumer,
            now,
            random,
        }
    }

    /// The value of `key` in the attachments of the call, else in the consumer URL.
    pub(crate) fn setting(&self, key: &str) -> Option<&'a str> {
        call_setting(self.invocation, self.consumer, key)
    }

    /// The same call with another random number, for a second choice that is independent of the first.
    #[doc(hidden)]
    pub fn with_random(&self, random: u64) -> RoutingCall<'a> {
        RoutingCall { random, ..self.clone() }
    }
}

/// The value of `key` in the attachments of `invocation`, else in the consumer URL. An empty value counts
/// as absent.
pub(crate) fn call_setting<'a>(invocation: &'a Invocation, consumer: &'a ServiceUrl, key: &str) -> Option<&'a str> {
    let attachment = invocation.attachments.get(key).filter(|text| !text.is_empty());
    attachment
        .or_else(|| consumer.parameter(key))
        .filter(|text| !text.is_empty())
}

/// Derives the next random number from `random` (SplitMix64).
pub(crate) fn next_random(random: u64) -> u64 {
    let mut mixed = random.wrapping_add(0x9E37_79B9_7F4A_7C15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    mixed ^ (mixed >> 31)
}

/// Maps `random` to a number below `bound`.
pub(crate) fn scale_random(random: u64, bound: u64) -> u64 {
    ((u128::from(random) * u128::from(bound)) >> 64) as u64
}

/// Maps `random` to the range from 0 (inclusive) to 1 (exclusive).
pub(crate) fn random_fraction(random: u64) -> f64 {
    // A double holds 53 bits.
    (random >> 11) as f64 / (1_u64 << 53) as f64
}
