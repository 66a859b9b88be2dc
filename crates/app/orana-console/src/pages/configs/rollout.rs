//! The latest staged rollout of a config: its stages, the checks of its instances, and the dialogs that steer it.

use askama::Template;
use orana_api::rollouts::{
    ChangeRollout, CheckResult, CheckSpan, GetRollout, RequestCounts, Rollout, RolloutAction, RolloutDetails,
    RolloutState,
};
use orana_api::{MessageCode, parse_term};
use orana_core::Timestamp;

use super::OpenConfig;
use super::rollouts::level_of;
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};
use crate::words::Sentence;

/// The server checks the instances this long after a rollback.
const RECOVERY_WATCH: std::time::Duration = std::time::Duration::from_mins(1);

#[derive(Template)]
#[template(path = "configs/rollout.html")]
struct RolloutTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    rollout: &'a Rollout,
    diff: Option<Html>,
    /// The time that the lanes cover.
    start: Timestamp,
    end: Timestamp,
}

#[derive(Template)]
#[template(
    source = r#"<label class="check"><input type="checkbox" name="time_only" value="true">{{ label }}</label>"#,
    ext = "html"
)]
struct TimeOnlyField {
    label: Sentence,
}

struct Step {
    level: Level,
    icon: &'static str,
    progress: f64,
    title: Sentence,
    note: Sentence,
}

/// The checks of one instance, or of the query for one group.
struct Lane {
    name: Html,
    /// When it had the new content.
    band: Option<Segment>,
    segments: Vec<Segment>,
    level: Level,
    result: Sentence,
    failed_at: Option<Timestamp>,
    /// The latest probe, unless it has passed.
    probe: Option<String>,
    /// The requests in the latest stage.
    requests: Option<RequestCounts>,
}

/// In percent of the lane.
struct Segment {
    level: Level,
    x: String,
    width: String,
}

fn level_of_check(result: CheckResult) -> Level {
    match result {
        CheckResult::Passed | CheckResult::Counted => Level::Ok,
        CheckResult::Failed | CheckResult::TimedOut | CheckResult::Rejected => Level::Down,
        CheckResult::Gone | CheckResult::NotDelivered => Level::Warn,
        _ => Level::Idle,
    }
}

impl RolloutTemplate<'_> {
    fn position(&self, at: Timestamp) -> f64 {
        let share = (at - self.start).as_secs_f64() / (self.end - self.start).as_secs_f64().max(1.0);
        share.min(1.0) * 100.0
    }

    fn segment(&self, level: Level, from: Timestamp, to: Timestamp) -> Segment {
        // A short failure in a long rollout must stay visible.
        let width = (self.position(to) - self.position(from)).max(0.5);
        Segment {
            level,
            x: format!("{:.2}", self.position(from).min(100.0 - width)),
            width: format!("{width:.2}"),
        }
    }

    /// When the canaries lost their special status, or now.
    fn release_end(&self) -> Timestamp {
        if self.rollout.state.is_active() {
            self.end
        } else {
            self.rollout.since
        }
    }

    fn lane(&self, name: Html, canary_since: Option<Timestamp>, checks: &[CheckSpan]) -> Option<Lane> {
        let latest = checks.last()?.result;
        let ends = checks.iter().skip(1).map(|next| next.since).chain([self.end]);
        let segments = checks.iter().zip(ends);
        let last_failure = checks.iter().rev().find(|span| span.result.is_failure());
        Some(Lane {
            name,
            band: canary_since.map(|since| self.segment(Level::Info, since, self.release_end())),
            segments: segments
                .map(|(span, end)| self.segment(level_of_check(span.result), span.since, end))
                .collect(),
            level: level_of_check(latest),
            result: self.request.label("rollouts-check", latest),
            failed_at: last_failure.map(|span| span.since),
            probe: None,
            requests: None,
        })
    }

    /// The canaries and the baseline, unless they are empty. Each starts with the instances that need attention.
    fn groups(&self) -> Vec<(Sentence, Vec<Lane>)> {
        let rollout = self.rollout;
        let mut groups = Vec::new();
        for (name, are_canaries, query) in [
            ("canary", true, &rollout.canary_query),
            ("baseline", false, &rollout.baseline_query),
        ] {
            let mut lanes = Vec::new();
            for one in rollout
                .instances
                .iter()
                .filter(|one| one.canary_since.is_some() == are_canaries)
            {
                let link = ui::link(self.request.link("/addresses").segment(&one.host), one.name());
                lanes.extend(self.lane(link, one.canary_since, &one.checks).map(|lane| {
                    Lane {
                        probe: one
                            .probe
                            .as_ref()
                            .filter(|_| one.latest() != Some(CheckResult::Passed))
                            .map(ToString::to_string),
                        requests: one.requests.as_ref().map(|requests| requests.during),
                        ..lane
                    }
                }));
            }
            if !lanes.is_empty() {
                lanes.sort_by_key(|lane| (lane.failed_at.is_none(), lane.level == Level::Ok));
                lanes.extend(self.lane(Html::text("Prometheus"), None, query));
                groups.push((self.request.label("rollouts-group", name), lanes));
            }
        }
        groups
    }

    /// The position of each stage that has started, by its number.
    fn marks(&self) -> Vec<(usize, String)> {
        let starts = (1..)
            .zip(&self.rollout.stages)
            .filter_map(|(number, stage)| Some((number, stage.started_at?)));
        starts
            .map(|(number, at)| (number, format!("{:.2}", self.position(at))))
            .collect()
    }

    fn steps(&self) -> Vec<Step> {
        let (request, rollout) = (self.request, self.rollout);
        let bake = rollout.policy.bake_time().0;
        let mut steps = Vec::new();
        for (position, stage) in rollout.stages.iter().enumerate() {
            let is_current = position == rollout.stage;
            let (level, icon, note) = match rollout.state {
                _ if stage.started_at.is_none() => (Level::Idle, "ring", "planned"),
                RolloutState::Running if is_current => (Level::Info, "wait", "baking"),
                RolloutState::Paused if is_current => (Level::Warn, "alert", "paused"),
                RolloutState::RolledBack if is_current => (Level::Down, "x", "failed"),
                RolloutState::Aborted | RolloutState::Superseded if is_current => (Level::Idle, "x", "ended"),
                _ => (Level::Ok, "done", "done"),
            };
            let started_at = stage.started_at.unwrap_or(self.end);
            let until = if rollout.state == RolloutState::Running {
                self.end
            } else {
                rollout.since
            };
            let note = request
                .label("rollouts-stage", note)
                .markup("time", ui::exact_time(started_at));
            steps.push(Step {
                level,
                icon,
                progress: if level == Level::Ok {
                    1.0
                } else {
                    (until - started_at).div_duration_f64(bake)
                },
                title: request
                    .say("rollouts-stage")
                    .number("stage", position + 1)
                    .count(stage.instances),
                note: note.with("bake", rollout.policy.bake_time()),
            });
        }
        steps
    }

    /// The main action comes last.
    fn actions(&self) -> &'static [RolloutAction] {
        use RolloutAction::{Abort, Advance, Pause, Promote, Resume};
        let is_last_stage = self.rollout.stage + 1 == self.rollout.stages.len();
        match self.rollout.state {
            RolloutState::Running if is_last_stage => &[Abort, Promote, Pause],
            RolloutState::Running => &[Abort, Promote, Advance, Pause],
            RolloutState::Paused => &[Abort, Promote, Resume],
            _ => &[],
        }
    }

    fn is_watched(&self) -> bool {
        self.end == self.request.now
    }
}

pub(super) async fn read(config: &OpenConfig<'_>, content: bool) -> ApiResult<RolloutDetails> {
    let question = GetRollout {
        config: config.path(),
        content,
    };
    config.request.call(&question).await
}

pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let details = read(config, true).await?;
    let rollout = &details.rollout;
    let first_checks = rollout.instances.iter().filter_map(|one| one.checks.first());
    let starts = first_checks
        .map(|span| span.since)
        .chain(rollout.stages.iter().filter_map(|stage| stage.started_at));
    let template = RolloutTemplate {
        request,
        config,
        header: config.header("rollout", Html::default()),
        rollout,
        diff: details
            .diff
            .as_ref()
            .map(|diff| request.diff_table(diff, request.say("changes-before"), request.say("rollouts-new-content"))),
        start: starts.min().unwrap_or(rollout.since),
        end: match rollout.state {
            state if state.is_active() || rollout.unrecovered.iter().flatten().next().is_some() => request.now,
            state if state.is_taken_back() => request.now.min(rollout.since + RECOVERY_WATCH),
            _ => rollout.since,
        },
    };
    config.page(&template).show()
}

pub(super) async fn review_action(config: &OpenConfig<'_>, action: &str) -> PageResult {
    let request = config.request;
    let Ok(action) = parse_term::<RolloutAction>(action) else {
        return PageResponse::not_found();
    };
    let rollout = read(config, false).await?.rollout;
    let change = ChangeRollout {
        config: config.path(),
        action,
        id: request.parsed("id")?.or(Some(rollout.id)),
        time_only: request.flag("time_only"),
        reason: request.text("reason"),
        ..ChangeRollout::default()
    };
    let mut problem = None;
    if request.is_confirmed() {
        match request.call(&change).await {
            Ok(_) => return PageResponse::redirect(config.link_to("rollout")),
            Err(rejection) => problem = Some(rejection),
        }
    } else {
        request.record(&change);
    }
    let mut fields = vec![request.hidden_field("id", change.id.unwrap_or_default())];
    let cause = rollout.cause.map(|cause| cause.code);
    let lacks_signal = matches!(
        cause,
        Some(MessageCode::RolloutNoSignal | MessageCode::RolloutQueryNoData | MessageCode::RolloutCountersLost)
    );
    if action == RolloutAction::Resume && lacks_signal {
        let label = request.say("rollouts-time-only");
        fields.push(Html::of(&TimeOnlyField { label }));
    }
    let review = Review {
        title: request
            .label("rollouts-title", action)
            .with("key", &config.name.data_id)
            .html(),
        subtitle: request.label("rollouts-hint", action).html(),
        body: Html::join(fields, ""),
        problem,
        asks_reason: true,
        confirm: Some(request.label("rollouts-action", action).html()),
        is_destructive: action == RolloutAction::Abort,
        back: config.link_to("rollout"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
