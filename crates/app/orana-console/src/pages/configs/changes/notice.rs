//! Confirms a change on the page that follows it, and shows how many clients have it.

use std::time::Duration;

use askama::Template;
use orana_api::changes::{ChangeDetails, GetChange};
use orana_api::configs::{ListListeners, ListenerCounts};
use orana_core::Timestamp;

use super::ChangeRow;
use super::preview::MAX_SHOWN_WRITES;
use crate::html::Html;
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};
use crate::words::Sentence;

/// A client that polls is no listener between two requests, so the page keeps looking for this long.
const SETTLING_TIME: Duration = Duration::from_secs(10);

#[derive(Template)]
#[template(path = "configs/changes/notice.html")]
struct NoticeTemplate<'a> {
    request: &'a PageRequest,
    row: ChangeRow<'a>,
    heading: Sentence,
    level: Level,
    revert_at: Option<Timestamp>,
    is_settling: bool,
}

/// How far a change has come.
#[derive(Default)]
struct Delivery {
    /// The listeners that have it.
    reached: usize,
    listeners: usize,
    /// The version that it has written; `None` for a deletion, and for several configurations.
    version: Option<u64>,
    is_replaced: bool,
}

impl Delivery {
    async fn of(request: &PageRequest, change: &ChangeDetails) -> ApiResult<Delivery> {
        let mut delivery = Delivery::default();
        let names = &change.entry.configs;
        // A count of only some of them would prove nothing.
        if names.len() > MAX_SHOWN_WRITES {
            return Ok(delivery);
        }
        for name in names {
            let query = ListListeners { config: name.clone() };
            let mut list = request.call_quietly(&query).await?;
            list.listeners.retain(|listener| listener.tag.is_none());
            let counts = ListenerCounts::of(&list.listeners);
            delivery.reached += counts.current;
            delivery.listeners += counts.current + counts.behind;
            delivery.is_replaced |= list.latest.id.as_ref() != Some(&change.entry.id);
            if names.len() == 1 && list.latest.bytes > Some(0) {
                delivery.version = list.latest.version;
            }
        }
        Ok(delivery)
    }

    fn level(&self) -> Level {
        if self.is_replaced {
            Level::Idle
        } else if self.reached < self.listeners {
            Level::Info
        } else {
            Level::Ok
        }
    }

    fn heading(&self, request: &PageRequest) -> Sentence {
        let sentence = match self.version {
            _ if self.is_replaced => request.say("changes-notice-replaced"),
            Some(version) if self.listeners == 0 => request.say("changes-notice-unheard").with("version", version),
            Some(version) => request.say("changes-notice-version").with("version", version),
            None if self.listeners == 0 => request.say("changes-notice-done"),
            None => request.say("changes-notice-reached"),
        };
        sentence.number("reached", self.reached).count(self.listeners)
    }
}

/// Confirms the change that the parameter `change` names, with its undo. Empty if there is none.
pub(crate) async fn notice(request: &PageRequest) -> Html {
    let Some(id) = request.query.get("change") else {
        return Html::default();
    };
    // The page itself is more important than this notice. An old link may name a change that is no longer kept.
    describe(request, id).await.unwrap_or_default()
}

async fn describe(request: &PageRequest, id: &str) -> ApiResult<Html> {
    let change = request.call_quietly(&GetChange { id: id.to_owned() }).await?;
    let delivery = Delivery::of(request, &change).await?;
    Ok(Html::of(&NoticeTemplate {
        request,
        row: ChangeRow::new(request, &change.entry),
        heading: delivery.heading(request),
        level: delivery.level(),
        revert_at: change.revert_at,
        is_settling: delivery.level() == Level::Info || request.now - change.entry.at < SETTLING_TIME,
    }))
}
