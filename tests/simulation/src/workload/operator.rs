//! The operator of a service, who drains, disables and weights its instances without regard to deployments or faults.

use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use tokio::time::sleep;

use super::{back_off, outcome_of, record_false_report, record_reply, record_write};
use crate::clients::api::ConsoleClient;
use crate::clients::http::encode;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::registration::Registration;
use crate::clients::{Registrar, Reply, elements, text};
use crate::cluster::Site;
use crate::model::Time;
use crate::model::disturbances::{Fault, PROPAGATION};
use crate::model::history::{Drain, History, Overrides, Provider, with_history};
use crate::model::instances::MAX_SILENCE;
use crate::model::names::{DEPLOYER, InstanceId, Protocol, Service, Team, Topic};
use crate::model::register::{Outcome, Register};
use crate::os::clock::now;
use crate::os::random::{millis, one_in, pick, sample};
use crate::plan::Operation;
use crate::timeline::note;

const FORBIDDEN: i64 = 403;
const NOT_FOUND: i64 = 404;
const LAST_INSTANCE: i64 = 409;
/// A member that has lost connections waits up to 38 seconds for their clients.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(50);
/// After a restart, a member waits this long for its polling clients.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);

struct Operator {
    site: Rc<Site>,
    service: Service,
    console: ConsoleClient,
}

pub(crate) async fn operate(site: Rc<Site>, service: Service, end: Time) {
    let mut operator = Operator {
        console: site.console(service.team()),
        site: site.clone(),
        service,
    };
    while now() < end && !site.plan.operations.is_empty() {
        sleep(millis(500..4_000)).await;
        let running: Vec<_> = with_history(|history| {
            let running = history
                .providers
                .iter()
                .filter(|provider| provider.is_running(now()))
                .map(|provider| provider.instance);
            running
                .filter(|instance| (instance.site, instance.service) == (site.id, service))
                .collect()
        });
        let Some(instance) = sample(&running, 1).pop() else {
            continue;
        };
        // Each command of the CLI opens a new connection.
        operator.console = site.console(service.team());
        match pick(&site.plan.operations) {
            Operation::Drain => match operator
                .just_stopped()
                .filter(|_| site.plan.has_late_drains && one_in(3))
            {
                // An address without instances can only be drained by force.
                Some(stopped) => operator.drain(stopped, true).await,
                None => operator.drain(instance, one_in(4)).await,
            },
            Operation::Disable => {
                let is_enabled = !one_in(3);
                operator
                    .set_override(
                        instance,
                        json!({"enabled": is_enabled}),
                        |overrides| &mut overrides.is_enabled,
                        is_enabled,
                    )
                    .await;
            }
            // Dubbo takes its weights from rules.
            Operation::SetWeight if !service.is_dubbo() => {
                let weight = pick(&[0, 50, 100]);
                operator
                    .set_override(
                        instance,
                        json!({"weight": weight}),
                        |overrides| &mut overrides.has_weight,
                        weight > 0,
                    )
                    .await;
            }
            Operation::ForeignWrite => {
                operator.register_over_persistent(instance).await;
                operator.deregister_foreign(instance).await;
            }
            Operation::SetWeight | Operation::KillProvider | Operation::RegisterPersistent => {}
        }
    }
}

impl Operator {
    async fn set_override(
        &mut self,
        instance: InstanceId,
        mut change: Value,
        register: fn(&mut Overrides) -> &mut Register<bool>,
        value: bool,
    ) {
        let action = format!("operator sets {change} for {instance}");
        change["namespace"] = self.service.team().namespace().into();
        let path = format!(
            "{}/instances/{}",
            ConsoleClient::service_path(self.service),
            encode(&any_spelling(instance))
        );
        let request = self.console.http.send_json("PUT", &path, change);
        let reply = record_write(|history| register(history.overrides_of(instance)), value, request).await;
        self.record(instance, &action, &reply);
    }

    /// An instance that polling consumers may still list, although its provider has stopped.
    fn just_stopped(&self) -> Option<InstanceId> {
        with_history(|history| {
            let providers = history.providers.iter();
            let recent = providers.filter(|provider| provider.stopped.is_some_and(|at| now() < at + MAX_SILENCE));
            recent
                .map(|provider| provider.instance)
                .find(|instance| (instance.site, instance.service) == (self.site.id, self.service))
        })
    }

    async fn drain(&mut self, instance: InstanceId, is_forced: bool) {
        let sent = now();
        // An administrator's drain would also cover what the hostile account has registered at the address.
        if self.site.plan.hostile.is_some() {
            self.console.http.route.user = Some(DEPLOYER);
        }
        let request = self.console.http.send_json(
            "POST",
            "/v1/drains",
            json!({"address": any_spelling(instance), "force": is_forced}),
        );
        let reply = record_write(|history| &mut history.overrides_of(instance).is_drained, true, request).await;
        self.record(
            instance,
            &format!("operator drains {instance} (force: {is_forced})"),
            &reply,
        );
        let Ok(response) = reply else { return };
        self.check_timestamp(&response.json()["at"], sent);
        let request = sent..now();
        let path = format!("/v1/drains/{}", encode(&any_spelling(instance)));
        let safe_at = self.wait_until_safe(&path).await;
        note(
            self.topic(),
            format!("{instance} is safe to stop: {}", safe_at.is_some()),
        );
        sleep(millis(100..6_000)).await;
        let safe = safe_at.map(|safe_at| safe_at..now());
        with_history(|history| {
            history.drains.push(Drain {
                instance,
                is_forced,
                request,
                safe,
            })
        });

        let request = self.console.http.call("DELETE", &path);
        let reply = record_write(|history| &mut history.overrides_of(instance).is_drained, false, request).await;
        let may_be_lost = with_history(|history| history.disturbances.overlaps(Fault::Restore, sent..now()));
        record_reply(
            self.topic(),
            &format!("operator ends the drain of {instance}"),
            &reply,
            if may_be_lost { &[NOT_FOUND] } else { &[] },
        );
    }

    /// The operator's own clock is right, and so must be the time of a write, whichever clock has jumped.
    fn check_timestamp(&self, stamped: &Value, sent: Time) {
        let true_time = SystemTime::now().duration_since(UNIX_EPOCH).expect("a time after 1970");
        let error = true_time.abs_diff(Duration::from_millis(stamped.as_u64().unwrap_or_default()));
        if error > now() - sent + PROPAGATION && !with_history(|history| history.has_started_with_wrong_clock(now())) {
            record_false_report(self.topic(), format!("the timestamp of a drain is off by {error:?}"));
        }
    }

    async fn wait_until_safe(&mut self, path: &str) -> Option<Time> {
        let start = now();
        let mut status = Value::Null;
        let is_after_restart = with_history(|history| {
            let mut starts = history.member_starts.iter();
            starts.any(|contact| contact.at > Time::ZERO && start < contact.at + POLL_TIMEOUT)
        });
        let timeout = DRAIN_TIMEOUT + if is_after_restart { POLL_TIMEOUT } else { Duration::ZERO };
        while now() < start + timeout {
            match self.console.http.call("GET", &format!("{path}?wait=3s")).await {
                Ok(response) => status = response.json(),
                Err(_) => back_off().await,
            }
            if status["safe"] == true {
                return Some(now());
            }
        }
        if with_history(|history| history.disturbances.stays_calm(start..now())) {
            record_false_report(
                self.topic(),
                format!("every consumer is responsive, but the drain keeps waiting: {status}"),
            );
        }
        None
    }

    /// The liveness invariant checks that the persistent instance outlasts the lease of the script.
    async fn register_over_persistent(&mut self, instance: InstanceId) {
        let is_persistent = |history: &mut History| {
            let mut providers = history.providers_of(instance);
            providers.any(|provider| provider.protocol == Protocol::NacosPersistent && provider.is_running(now()))
        };
        if !with_history(is_persistent) {
            return;
        }
        let sent = now();
        let mut script = NacosHttpClient::new(self.site.application_route(self.service.team()));
        let reply = script.register(&Registration::new(instance)).await;
        note(
            self.topic(),
            format!("a Nacos script registers {instance} as ephemeral: {reply:?}"),
        );
        let in_doubt_until = match outcome_of(&reply, sent) {
            Outcome::Rejected => return,
            Outcome::Acknowledged(at) | Outcome::Unknown { until: at } => at,
        };
        // The persistent provider may not have registered yet, or may have just deregistered.
        with_history(|history| {
            history.providers.push(Provider {
                in_doubt_until,
                stopped: Some(now()),
                exited: Some(in_doubt_until),
                ..Provider::new(instance, Protocol::NacosHttp, sent)
            })
        });
    }

    /// The request must fail. The liveness invariant checks that it also removes nothing.
    async fn deregister_foreign(&mut self, instance: InstanceId) {
        // Over HTTP, Nacos clients cannot be told apart, and the request might be a repetition.
        let is_foreign = |history: &mut History| {
            history.disturbances.is_calm(now())
                && is_certainly_registered(history, instance)
                && history
                    .providers_of(instance)
                    .all(|provider| !matches!(provider.protocol, Protocol::NacosHttp | Protocol::NacosPersistent))
        };
        if !with_history(is_foreign) {
            return;
        }
        let mut script = NacosHttpClient::new(self.site.application_route(self.service.team()));
        let reply = script.deregister(&Registration::new(instance)).await;
        note(
            self.topic(),
            format!("a Nacos script deregisters {instance}: {reply:?}"),
        );
        if reply.is_ok() && with_history(is_foreign) {
            record_false_report(
                self.topic(),
                format!("Nacos confirms the deregistration of {instance}, which another client owns"),
            );
        }
    }

    fn record<T>(&self, instance: InstanceId, action: &str, reply: &Reply<T>) {
        let mut expected = vec![];
        with_history(|history| {
            let window = history.disturbances.read_window(now());
            if !is_certainly_registered(history, instance) {
                expected.push(NOT_FOUND);
                // The only instance at the address may be the hostile account's, which the deployer cannot drain.
                if self.console.http.route.user == Some(DEPLOYER) {
                    expected.push(FORBIDDEN);
                }
            }
            let mut others = history
                .instances_of(self.service)
                .filter(|other| *other != instance && other.site == instance.site);
            if !others.any(|other| history.must_serve(other, &window)) {
                expected.push(LAST_INSTANCE);
            }
        });
        record_reply(self.topic(), action, reply, &expected);
    }

    fn topic(&self) -> Topic {
        Topic::Service(self.service)
    }
}

fn any_spelling(instance: InstanceId) -> String {
    Registration::new(instance).authority()
}

fn is_certainly_registered(history: &History, instance: InstanceId) -> bool {
    let window = history.disturbances.read_window(now());
    history
        .providers_of(instance)
        .any(|provider| history.is_alive(provider, &window))
}

/// Checks what the console says about Dubbo consumers, some of which subscribe with wildcards. The world must be calm.
pub(crate) async fn audit_consumers(site: Rc<Site>) {
    let mut console = site.console(Team::Production);
    for &service in site
        .plan
        .services
        .iter()
        .filter(|service| service.dubbo_group().is_some())
    {
        let topic = Topic::Service(service);
        let expected: Vec<_> = with_history(|history| {
            let has_provider = history
                .instances_of(service)
                .any(|instance| instance.site == site.id && is_certainly_registered(history, instance));
            let consumers = history.consumers.iter().filter(|consumer| {
                has_provider
                    && (consumer.site, consumer.service, consumer.protocol) == (site.id, service, Protocol::ZooKeeper)
            });
            consumers.map(|consumer| consumer.host.to_string()).collect()
        });
        if expected.is_empty() {
            continue;
        }
        let reply = console
            .http
            .call("GET", &format!("{}/consumers", ConsoleClient::service_path(service)))
            .await;
        record_reply(topic, "operator lists the consumers", &reply, &[]);
        let page = reply.map(|response| response.json()).unwrap_or_default();
        let registered = elements(&page["consumers"]).filter(|consumer| consumer["registered"] == true);
        let hosts: Vec<_> = registered
            .filter_map(|consumer| text(&consumer["address"]).split(':').next())
            .collect();
        if let Some(missing) = expected.iter().find(|host| !hosts.contains(&host.as_str())) {
            record_false_report(
                topic,
                format!("the console does not show {missing} as a consumer of {service:?}"),
            );
        }
    }
}
