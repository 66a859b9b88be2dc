//! The live list of a plain service, and the choice of an instance by weight. It knows no client.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use orana_discovery::discovery::KnownInstances;
use tokio::sync::watch;

use super::{NoInstanceError, NoInstanceReason, ServiceInstance, ServiceLocation};

/// 2^64 divided by the golden ratio. Steps of this length spread evenly over a circle, so each instance gets its
/// share also of a few calls. That needs no lock, and no state that a new list would make invalid.
const GOLDEN_STEP: u64 = 0x9E37_79B9_7F4A_7C15;

/// The live list of a service, from [`Application::instances`](crate::Application::instances). It keeps its last
/// content while the registry is unreachable. Cheap to clone; the watch ends with the last clone.
///
/// With the feature `tower` it is a `Discover`: a stream of changes, with the address as key. The stream of each
/// clone begins with all current instances. An instance with the weight 0 counts as removed.
#[derive(Clone)]
pub struct InstanceWatch {
    service: Arc<ServiceLocation>,
    pub(super) lists: watch::Receiver<KnownInstances>,
    /// The place of the next choice on the circle.
    position: Arc<AtomicU64>,
    /// Shared by the clients of this watch.
    #[cfg(any(feature = "reqwest", feature = "tower"))]
    pub(super) avoided: Arc<super::avoided::AvoidedInstances>,
    #[cfg(feature = "tower")]
    pub(super) changes: super::discover::ChangeStream,
}

impl InstanceWatch {
    pub(crate) fn new(service: ServiceLocation, lists: watch::Receiver<KnownInstances>) -> InstanceWatch {
        InstanceWatch {
            service: service.into(),
            lists,
            // Otherwise the first calls of all processes would go to one instance.
            position: Arc::new(AtomicU64::new(fastrand::u64(..))),
            #[cfg(any(feature = "reqwest", feature = "tower"))]
            avoided: Arc::default(),
            #[cfg(feature = "tower")]
            changes: super::discover::ChangeStream::default(),
        }
    }

    /// The healthy instances, ordered by address. Depending on the registry, those with weight 0 are among them.
    pub fn current(&self) -> Arc<[ServiceInstance]> {
        Arc::clone(&self.lists.borrow().instances)
    }

    /// Waits for a list that this method has not returned yet. A slow reader gets only the newest one.
    pub async fn changed(&mut self) -> Arc<[ServiceInstance]> {
        next_list(&mut self.lists).await
    }

    /// The instance for the next request. Each instance gets the share of its current weight.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> orana::Result<()> {
    /// # let app = orana::Application::new("web").registry("memory://choose")?;
    /// # let instance = orana::instance::ServiceInstance::new("shop", "10.0.0.5", 8080);
    /// # let _registration = app.register_instance(&instance).await?;
    /// let shop = app.instances("shop").await?;
    /// let url = format!("{}/items/7", shop.choose()?.url());
    /// assert_eq!(url, "http://10.0.0.5:8080/items/7");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// There is no instance, or all have the weight 0.
    pub fn choose(&self) -> Result<ServiceInstance, NoInstanceError> {
        let instances = self.current();
        let chosen = instance_at(instances.iter(), self.next_fraction());
        chosen.cloned().ok_or_else(|| self.no_instance(&instances))
    }

    /// Like [`InstanceWatch::choose`], for a client that reports to [`InstanceWatch::avoided`].
    #[cfg(any(feature = "reqwest", feature = "tower"))]
    pub(super) fn choose_from<'a>(
        &self,
        instances: &'a [ServiceInstance],
    ) -> Result<&'a ServiceInstance, NoInstanceError> {
        let now = tokio::time::Instant::now();
        let chosen = self.avoided.choose(instances.iter(), self.next_fraction(), now);
        chosen.ok_or_else(|| self.no_instance(instances))
    }

    fn next_fraction(&self) -> f64 {
        self.position.fetch_add(GOLDEN_STEP, Ordering::Relaxed) as f64 / u64::MAX as f64
    }

    fn no_instance(&self, instances: &[ServiceInstance]) -> NoInstanceError {
        NoInstanceError {
            service: Arc::clone(&self.service),
            reason: match instances {
                [] if self.lists.borrow().is_known => NoInstanceReason::NotListed,
                [] => NoInstanceReason::NoAnswer,
                _ => NoInstanceReason::ZeroWeight,
            },
        }
    }

    /// A watch of the service `shop`, and the sender of its lists.
    #[cfg(test)]
    pub(super) fn of_list(instances: Vec<ServiceInstance>) -> (watch::Sender<KnownInstances>, InstanceWatch) {
        let (sender, lists) = watch::channel(KnownInstances {
            instances: instances.into(),
            is_known: true,
        });
        let registry = orana_core::ServiceUrl::parse("memory://test").unwrap();
        (
            sender,
            InstanceWatch::new(ServiceLocation::new("shop", &[registry]), lists),
        )
    }
}

impl fmt::Debug for InstanceWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InstanceWatch")
            .field("service", &self.service.name)
            .field("instances", &self.current())
            .finish()
    }
}

pub(super) async fn next_list(lists: &mut watch::Receiver<KnownInstances>) -> Arc<[ServiceInstance]> {
    if lists.changed().await.is_err() {
        // The runtime of the watch has stopped, so the list never changes again.
        std::future::pending::<()>().await;
    }
    Arc::clone(&lists.borrow_and_update().instances)
}

/// The instance at `fraction`, from 0 to 1, of a line on which each one is as long as its weight.
pub(super) fn instance_at<'a>(
    instances: impl Iterator<Item = &'a ServiceInstance> + Clone,
    fraction: f64,
) -> Option<&'a ServiceInstance> {
    let total: f64 = instances.clone().map(ServiceInstance::weight).sum();
    let mut rest = fraction * total;
    let mut chosen = None;
    for instance in instances.filter(|instance| instance.weight() > 0.0) {
        chosen = Some(instance);
        rest -= instance.weight();
        if rest < 0.0 {
            break;
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_weights(weights: &[f64]) -> Vec<ServiceInstance> {
        let instance = |(weight, port): (&f64, u16)| ServiceInstance::new("shop", "h", port).with_weight(*weight);
        weights.iter().zip(0..).map(instance).collect()
    }

    fn watch_of(weights: &[f64]) -> InstanceWatch {
        InstanceWatch::of_list(with_weights(weights)).1
    }

    #[test]
    fn the_weight_zero_is_not_chosen_at_either_end_of_the_line() {
        let instances = with_weights(&[0.0, 1.0, 0.0, 3.0, 0.0]);
        for (fraction, port) in [(0.0, 1), (0.24, 1), (0.25, 3), (1.0, 3)] {
            assert_eq!(
                instance_at(instances.iter(), fraction).unwrap().port(),
                port,
                "{fraction}"
            );
        }
    }

    #[test]
    fn each_instance_gets_its_share_of_a_hundred_calls() {
        let watch = watch_of(&[0.5, 1.5, 3.0]);
        let mut calls = [0_u32; 3];
        for _ in 0..100 {
            calls[usize::from(watch.choose().unwrap().port())] += 1;
        }
        for (count, expected) in calls.into_iter().zip([10, 30, 60]) {
            assert!(count.abs_diff(expected) <= 4, "{calls:?}");
        }
    }

    #[test]
    fn no_instance_and_no_weight_are_different_errors() {
        let missing = watch_of(&[]).choose().unwrap_err();
        assert_eq!(
            (missing.reason(), missing.service()),
            (NoInstanceReason::NotListed, "shop")
        );
        let weightless = watch_of(&[0.0]).choose().unwrap_err();
        assert_eq!(weightless.reason(), NoInstanceReason::ZeroWeight);
    }
}
