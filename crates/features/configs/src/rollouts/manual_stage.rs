//! A rollout with one manual stage and a chosen audience, which users call a canary release. It is never checked.
//!
//! Its canary content is the whole truth about it, because Nacos' beta API writes nothing else, and a Nacos client's publish
//! does not end it. The rollout's record only remembers it after it has ended.
//!
//! An audience names the address that a client has reported, as in Nacos, because many clients share the address of a proxy.
//! Operators also see the address of the connection, so that one is translated here.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::configs::{ConfigListener, PutConfig};
use orana_api::rollouts::{CanaryAudience, Evidence, RolloutResult, RolloutStage};
use orana_api::{Message, MessageCode, TextList, message};
use orana_catalog::{
    AttributePatch, Audience, CanaryRelease, Config, ConfigPatch, ConfigPlan, ConfigWrite, Version, View,
};
use orana_core::audit::{AuditEvent, RolloutStep};
use orana_core::{Address, Revision};
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_transport::{ApiError, ApiResult, shorten};

use super::record::{OpenRollout, RolloutRecord};
use crate::Configs;
use crate::canary::{MAX_ADDRESSES, canary_write, describe_release, endings, open_release};
use crate::editing::{Precondition, named_attributes, next_version, plan_put};
use crate::planned_change::{ChangeOptions, PlannedWrite};
use crate::validation::syntax_of;

const MAX_LABEL_BYTES: usize = 256;

/// The reported addresses that an operator means with `named`.
fn resolve_address(named: &str, listeners: &[ConfigListener]) -> ApiResult<Vec<String>> {
    let reported_by = |is_meant: &dyn Fn(&ConfigListener) -> bool| -> Vec<String> {
        let meant = listeners.iter().filter(|listener| is_meant(listener));
        meant.filter_map(|listener| listener.reported_address.clone()).collect()
    };
    let is_reported = |address: &str| {
        let mut reported = listeners
            .iter()
            .filter_map(|listener| listener.reported_address.as_deref());
        reported.any(|other| other == address)
    };
    let normalized = Address::new(named, 0);
    if is_reported(&normalized.host) {
        return Ok(vec![normalized.host.into_owned()]);
    }
    let socket = named.parse::<SocketAddr>().ok();
    let Some(host) = socket.map(|socket| socket.ip()).or(normalized.ip()) else {
        let cause = message!(CanaryNotAnAddress, "`{address}` is not an IP address", address = named);
        return Err(ApiError::invalid("audience.addresses", cause));
    };
    let host = host.to_canonical();
    let is_at_host = |listener: &ConfigListener| listener.address.ip().to_canonical() == host;
    let port = socket.map(|socket| socket.port());
    let mut found = reported_by(&|listener| is_at_host(listener) && Some(listener.address.port()) == port);
    // A connection that has ended must not stand for all other clients behind its proxy.
    if port.is_none() {
        found = reported_by(&is_at_host);
    }
    if found.is_empty() {
        found.push(host.to_string());
    }
    Ok(found)
}

fn requested_audience(request: &CanaryAudience, listeners: &[ConfigListener]) -> ApiResult<Audience> {
    let TextList(named) = TextList::split(&request.addresses.join(","));
    match request.label.as_deref().map(str::trim) {
        None if (1..=MAX_ADDRESSES).contains(&named.len()) => {
            let mut addresses = Vec::new();
            for address in &named {
                addresses.extend(resolve_address(address, listeners)?);
            }
            let mut seen = std::collections::HashSet::new();
            addresses.retain(|address| seen.insert(address.clone()));
            Ok(Audience::Addresses(addresses))
        }
        Some(label) if named.is_empty() => match label.split_once('=') {
            Some((data_id, value)) if !data_id.is_empty() && label.len() <= MAX_LABEL_BYTES => {
                Ok(Audience::Label(format!("{}={}", data_id.trim(), value.trim())))
            }
            _ => Err(ApiError::invalid(
                "audience.label",
                message!(CanaryNotALabel, "expected a label such as `zone=canary`"),
            )),
        },
        _ => Err(ApiError::invalid(
            "audience.addresses",
            message!(
                CanaryNoAudience,
                "expected either 1 to {count} IP addresses or a label",
                count = MAX_ADDRESSES
            ),
        )),
    }
}

fn is_selected(audience: &Audience, listener: &ConfigListener) -> bool {
    match (audience, &listener.reported_address) {
        (Audience::Addresses(addresses), Some(address)) => addresses.contains(address),
        (Audience::Label(label), _) => listener.labels.contains(label),
        _ => false,
    }
}

/// A client may start later, so a selector without a listener is no error.
fn unmatched_selectors(audience: &Audience, receivers: &[ConfigListener]) -> Option<Message> {
    let unmatched = match audience {
        Audience::Addresses(addresses) => {
            let mut addresses = addresses.clone();
            addresses.retain(|address| {
                let mut reported = receivers.iter().map(|listener| listener.reported_address.as_ref());
                !reported.any(|other| other == Some(address))
            });
            addresses.join(", ")
        }
        Audience::Label(label) if receivers.is_empty() => label.clone(),
        _ => String::new(),
    };
    (!unmatched.is_empty()).then(|| {
        message!(
            CanaryUnmatched,
            "no listening Nacos client matches `{selector}`",
            selector = unmatched
        )
    })
}

fn new_record(view: &View, config: &Config, audience: &Audience, version: &Version) -> RolloutRecord {
    let mut record = RolloutRecord::new(view, config, version.content.as_bytes());
    let audience = match audience {
        Audience::Label(label) => CanaryAudience {
            addresses: Vec::new(),
            label: Some(label.clone()),
        },
        Audience::Addresses(addresses) => CanaryAudience {
            addresses: addresses.clone(),
            label: None,
        },
        Audience::Stage(_) | Audience::Tag(_) => CanaryAudience::default(),
    };
    let rollout = &mut record.rollout;
    rollout.stages = vec![RolloutStage {
        instances: audience.addresses.len(),
        started_at: Some(wall_time()),
    }];
    rollout.judged_by = Evidence::Operator;
    rollout.audience = Some(audience);
    record
}

/// The rollout that a release stands for.
pub(super) fn record_of(view: &View, config: &Config, release: &CanaryRelease) -> RolloutRecord {
    let described = describe_release(view, config, release);
    let mut record = new_record(view, config, &release.audience, &release.stored.version);
    let rollout = &mut record.rollout;
    rollout.id = release.changed;
    rollout.since = described.since;
    rollout.stages[0].started_at = Some(described.since);
    rollout.by = described.user.unwrap_or_default();
    rollout.reason = described.reason;
    record
}

/// The write that publishes a release to all clients, with its data key and its attributes.
pub(super) fn promotion_write(config: &Config, release: &CanaryRelease) -> PlannedWrite {
    let mut patch = ConfigPatch::default();
    if config.current.is_none() && release.named.format.is_none() {
        patch.attributes.format = Some(syntax_of(&config.id.display_data_id(), "").to_owned());
    }
    PlannedWrite::new(config, Some(patch.apply(Some(&release.stored.version))))
}

/// A promotion must not overwrite a version that was published during the stage, unless the operator has seen it.
pub(super) fn check_promotion(
    config: &Config,
    release: &CanaryRelease,
    if_match: Option<&str>,
    caller: &Caller,
) -> ApiResult<()> {
    match if_match {
        Some(known) => Precondition::Matches(known).check(&promotion_write(config, release), caller),
        None if config.changed > release.stored.created && !matches!(release.audience, Audience::Stage(_)) => {
            Err(ApiError::conflict(message!(
                CanaryOutdated,
                "`{data_id}` was published again during its canary release; merge both in the console, or publish the merged content",
                data_id = config.id.display_data_id()
            )))
        }
        None => Ok(()),
    }
}

/// The writes that give `version` to the audience, and to nobody else.
fn release_writes(config: &Config, audience: Audience, version: Version, named: AttributePatch) -> Vec<ConfigWrite> {
    let replaced = config.canary_like(&audience).map(|release| &release.audience);
    let mut writes = endings(config);
    writes.retain(|ending| ending.audience.as_ref() != replaced);
    let kept = match open_release(config) {
        // A switch between addresses and a label moves the release to another record.
        Some(release) if replaced.is_none() => release.named.clone(),
        _ => AttributePatch::default(),
    };
    let named = AttributePatch {
        format: named.format.or(kept.format),
        description: named.description.or(kept.description),
        application: named.application.or(kept.application),
        tags: named.tags.or(kept.tags),
        claimed_user: String::new(),
        ..kept
    };
    writes.push(ConfigWrite {
        named: Some(named),
        ..canary_write(&config.id, audience, Some(version))
    });
    writes
}

impl Configs {
    /// Starts or replaces the manual stage. `direct` is the same change for all clients, which is reviewed but not written.
    pub(super) async fn start_manual_stage(
        self: &Arc<Self>,
        view: View,
        caller: &Caller,
        config: Config,
        audience: &CanaryAudience,
        direct: PutConfig,
    ) -> ApiResult<RolloutResult> {
        let mut receivers = self.describe_listeners(caller, &config).await;
        let audience = requested_audience(audience, &receivers)?;
        receivers.retain(|listener| is_selected(&audience, listener));
        let reviewed = plan_put(
            &config,
            PutConfig {
                dry_run: true,
                ..direct.clone()
            },
            caller,
        )?;
        let mut change = self
            .publish(view.clone(), caller, reviewed, &ChangeOptions::new(true, None, None))
            .await?;
        change
            .validation_warnings
            .retain(|warning| warning.code != MessageCode::EndsCanaryRelease);
        change
            .validation_warnings
            .extend(unmatched_selectors(&audience, &receivers));
        change.warnings = change.validation_warnings.iter().map(Message::to_string).collect();
        change.dry_run = direct.dry_run;

        // Selecting other clients for the same ciphertext must keep its data key.
        let base = open_release(&config)
            .map(|release| &release.stored.version)
            .or(config.version());
        let version = next_version(base, direct.content.clone());
        let mut record = new_record(&view, &config, &audience, &version);
        caller.name().clone_into(&mut record.rollout.by);
        record.rollout.reason = direct.reason.as_ref().filter(|reason| !reason.is_empty()).map(shorten);
        let mut plan = ConfigPlan::default();
        for write in release_writes(&config, audience, version, named_attributes(&direct)) {
            view.plan_write(&mut plan, &write)?;
        }
        let event = AuditEvent::RolloutChanged {
            config: config.id.to_name(),
            step: RolloutStep::Started,
        };
        let mut open = OpenRollout::replacing(&view, config, record);
        plan.change.records.push(open.write());
        open.record.rollout.id = Revision::ZERO;
        if !direct.dry_run {
            let note = AuditNote::new(event, direct.reason.as_deref());
            change.revision = self.kernel.commit_configs(caller, note, plan).await?;
            (open.record.rollout.id, open.record.rollout.revision) = (change.revision, change.revision);
        }
        Ok(RolloutResult {
            change,
            rollout: Some(open.record.rollout),
            receivers,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listener(connection: &str, reported: &str) -> ConfigListener {
        ConfigListener {
            rejection: None,
            protocol: orana_api::Protocol::Nacos,
            address: connection.parse().unwrap(),
            reported_address: Some(reported.to_owned()),
            labels: Vec::new(),
            current: true,
            canary: false,
            tag: None,
            application: None,
            client_version: None,
        }
    }

    #[test]
    fn each_address_that_an_operator_sees_selects_its_client() {
        let listeners = [
            listener("10.0.0.1:5001", "172.16.0.1"),
            listener("10.0.0.1:5002", "172.16.0.2"),
            listener("[::ffff:10.0.0.2]:5003", "10.0.0.2"),
        ];
        for (named, expected) in [
            ("172.16.0.2", "172.16.0.2"),
            ("10.0.0.1:5001", "172.16.0.1"),
            ("10.0.0.1", "172.16.0.1 172.16.0.2"),
            ("10.0.0.1:9", "10.0.0.1"),
            ("[::ffff:10.0.0.2]:5003", "10.0.0.2"),
            ("::ffff:10.0.0.2", "10.0.0.2"),
            ("[::ffff:172.16.0.2]", "172.16.0.2"),
            ("[0:0:0:0:0:0:0:1]", "::1"),
            ("FE80::1%eth0", "fe80::1"),
            ("10.9.9.9", "10.9.9.9"),
        ] {
            assert_eq!(
                resolve_address(named, &listeners).unwrap().join(" "),
                expected,
                "{named}"
            );
        }
        assert!(resolve_address("nonsense", &listeners).is_err());
    }
}
