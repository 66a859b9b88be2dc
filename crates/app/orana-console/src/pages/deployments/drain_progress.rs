//! The live proof of a drain: its three steps, and whether the process may be stopped.

use askama::Template;
use orana_api::drains::{Drain, DrainState, DrainStatus, MissingConsumer};
use orana_api::site_drains::{FollowerDrain, FollowerDrainState};
use orana_core::NamespaceId;

use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, Level};
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "deployments/drains.html")]
struct DrainsTemplate<'a> {
    request: &'a PageRequest,
    drains: &'a [DrainStatus],
    next: &'a Link,
}

struct DrainStep {
    level: Level,
    /// From 0 to 1.
    progress: f64,
    title: Sentence,
    note: Sentence,
}

/// A card for each drain. `next` is the page to which its end leads.
pub(crate) fn drain_cards(request: &PageRequest, drains: &[DrainStatus], next: &Link) -> Html {
    Html::of(&DrainsTemplate { request, drains, next })
}

/// The address of a drain with the namespaces in which it holds.
pub(super) fn scope(request: &PageRequest, drain: &Drain) -> Sentence {
    if let Some(site) = &drain.whole_site {
        return request.say("drains-scope-site").with("site", site);
    }
    let sentence = match &drain.namespace {
        Some(id) => request
            .say("drains-scope-one")
            .markup("namespace", request.namespace_badge(id)),
        None => request.say("drains-scope-all"),
    };
    sentence.with("address", &drain.address)
}

pub(super) fn origin(request: &PageRequest, drain: &Drain) -> Sentence {
    let sentence = if drain.reason.is_empty() {
        request.say("drains-started")
    } else {
        request.say("drains-started-because").with("reason", &drain.reason)
    };
    sentence.with("name", &drain.by).markup("time", ui::time(drain.at))
}

pub(super) fn badges(request: &PageRequest, namespaces: &[NamespaceId]) -> Html {
    Html::join(namespaces.iter().map(|id| request.namespace_badge(id)), " ")
}

/// Whether the process gets calls that this drain does not concern.
fn has_other_callers(status: &DrainStatus) -> bool {
    !status.serves_elsewhere.is_empty() || status.drain.remote_site.is_some()
}

impl DrainStep {
    fn is_current(&self) -> bool {
        self.level == Level::Info
    }

    fn icon(&self) -> &'static str {
        match self.level {
            Level::Ok => "done",
            Level::Info => "wait",
            _ => "ring",
        }
    }
}

impl DrainsTemplate<'_> {
    fn is_in_progress(&self) -> bool {
        self.drains.iter().any(|status| !status.state.is_finished())
    }

    /// A process that serves another namespace or site is not safe to stop, however far this drain is.
    fn headline(&self, status: &DrainStatus) -> Sentence {
        if status.state == DrainState::Unverified {
            self.request.say("drains-unverified")
        } else if !status.safe {
            self.request.say("drains-not-yet")
        } else if has_other_callers(status) {
            self.request.say("drains-only-here")
        } else if status.drain.whole_site.is_some() {
            self.request.say("drains-stop-site-now")
        } else {
            self.request.say("drains-stop-now")
        }
    }

    fn steps(&self, status: &DrainStatus) -> [DrainStep; 3] {
        let request = self.request;
        let level = |step: DrainState| {
            if status.state == DrainState::Unverified {
                Level::Warn
            } else if status.safe || step < status.state {
                Level::Ok
            } else if step == status.state {
                Level::Info
            } else {
                Level::Idle
            }
        };
        let consumers = &status.consumers;
        let safe_at = status.safe_at.unwrap_or_default();
        let (applied, applying, safe) = match status.state {
            DrainState::Notifying => (
                0.0,
                request.say("drains-applying-later"),
                request.say("drains-safe-later"),
            ),
            DrainState::Applying => (
                (request.now - status.drain.at).as_millis() as f64
                    / (safe_at - status.drain.at).as_millis().max(1) as f64,
                request.say("drains-applying-now"),
                request
                    .say("drains-safe-in")
                    .markup("duration", request.duration((safe_at - request.now).as_millis() + 999)),
            ),
            DrainState::Unverified => (
                1.0,
                request.say("drains-applying-over"),
                request.say("drains-safe-unverified"),
            ),
            DrainState::Safe => (
                1.0,
                request.say("drains-applying-over"),
                request.say("drains-safe-since").markup("time", ui::time(safe_at)),
            ),
        };
        [
            DrainStep {
                level: level(DrainState::Notifying),
                progress: if consumers.total == 0 {
                    1.0
                } else {
                    consumers.notified as f64 / consumers.total as f64
                },
                title: request.say("drains-step-notifying"),
                note: request
                    .say("drains-notified")
                    .number("notified", consumers.notified)
                    .count(consumers.total),
            },
            DrainStep {
                level: level(DrainState::Applying),
                progress: applied,
                title: request.say("drains-step-applying"),
                note: applying,
            },
            DrainStep {
                level: level(DrainState::Safe),
                progress: if status.safe { 1.0 } else { 0.0 },
                title: if status.drain.remote_site.is_some() {
                    request.say("drains-step-quiet-site")
                } else if status.serves_elsewhere.is_empty() {
                    request.say("drains-step-safe")
                } else {
                    request.say("drains-step-quiet")
                },
                note: safe,
            },
        ]
    }

    fn warnings(&self, status: &DrainStatus) -> Vec<Sentence> {
        let request = self.request;
        let mut warnings = Vec::new();
        if !status.consumers.missing.is_empty() {
            let name = |consumer: &MissingConsumer| {
                let name = format!(
                    "{} {}",
                    consumer.application.as_deref().unwrap_or_default(),
                    consumer.client
                );
                let sentence = match &consumer.site {
                    Some(site) => request.say("drains-remote-consumer").with("site", site),
                    None => request.say("drains-consumer"),
                };
                sentence
                    .with("name", name.trim())
                    .markup("protocol", request.label("protocol", consumer.protocol))
            };
            let names = Html::join(status.consumers.missing.iter().map(name), ", ");
            warnings.push(request.say("drains-waiting-for").markup("consumers", names));
        }
        if !status.unresponsive_members.is_empty() {
            warnings.push(
                request
                    .say("drains-unresponsive-members")
                    .with("members", status.unresponsive_members.join(", ")),
            );
        }
        if status.has_nacos_subscribers {
            warnings.push(request.say("migration-drain-unverified"));
        }
        if !status.members_missing_clients.is_empty() {
            let members = status.members_missing_clients.join(", ");
            warnings.push(request.say("drains-missing-clients").with("members", members));
        }
        if !status.serves_elsewhere.is_empty() {
            warnings.push(
                request
                    .say("drains-elsewhere")
                    .markup("namespaces", badges(request, &status.serves_elsewhere)),
            );
        }
        if let Some(site) = &status.drain.remote_site {
            warnings.push(request.say("drains-remote-address").with("site", site));
        }
        for follower in &status.followers {
            let about = |sentence: Sentence| sentence.with("site", &follower.site);
            match follower.state {
                FollowerDrainState::NoResponse => {
                    let sentence = about(request.say("drains-follower-unresponsive"));
                    warnings.push(sentence.markup("time", ui::time(follower.waits_until)));
                }
                FollowerDrainState::Expired => warnings.push(about(request.say("drains-follower-expired"))),
                FollowerDrainState::Unverified => warnings.push(about(request.say("drains-follower-unverified"))),
                FollowerDrainState::Notifying | FollowerDrainState::Notified => {}
            }
            if !follower.without_provider.is_empty() {
                let sentence = about(request.say("drains-follower-emptied"));
                warnings.push(sentence.with("services", follower.without_provider.join(", ")));
            }
        }
        warnings
    }

    /// The consumers at the sites that follow this one, and the sites that take over.
    fn site_notes(&self, status: &DrainStatus) -> Vec<Sentence> {
        let request = self.request;
        let responses =
            |one: &&FollowerDrain| matches!(one.state, FollowerDrainState::Notifying | FollowerDrainState::Notified);
        let mut notes = Vec::new();
        for FollowerDrain { site, consumers, .. } in status.followers.iter().filter(responses) {
            let sentence = request.say("drains-follower-notified").with("site", site);
            notes.push(sentence.number("notified", consumers.notified).count(consumers.total));
        }
        if !status.taken_over_by.is_empty() {
            let sites = status.taken_over_by.join(", ");
            notes.push(request.say("drains-taken-over").with("sites", sites));
        }
        notes
    }

    fn scope(&self, status: &DrainStatus) -> Sentence {
        scope(self.request, &status.drain)
    }

    fn origin(&self, status: &DrainStatus) -> Sentence {
        origin(self.request, &status.drain)
    }

    fn end(&self, status: &DrainStatus) -> Sentence {
        match status.drain.until {
            Some(until) => self.request.say("drains-ends-at").markup("time", ui::time(until)),
            None if status.drain.until_exit => self.request.say("drains-ends-with-process"),
            None if status.drain.whole_site.is_some() => self.request.say("drains-site-ends-by-hand"),
            None => self.request.say("drains-ends-by-hand"),
        }
    }

    fn end_link(&self, status: &DrainStatus) -> Link {
        let namespace = status.drain.namespace.as_ref().unwrap_or(&self.request.namespace);
        let review = Link::new("/addresses/undrain").with("drain", &status.drain.id);
        review.with("next", self.next).in_namespace(namespace)
    }
}
