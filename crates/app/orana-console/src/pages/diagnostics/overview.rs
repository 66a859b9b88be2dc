//! The first page: a verdict in one sentence, the problems with their actions, and the latest changes.

mod first_run;
pub(crate) mod mutes;
mod problems;
mod trends;

use askama::Template;
use orana_api::cluster::{ClusterHealth, GetClusterHealth, MemberState};
use orana_api::monitor::{GetSeries, StatisticsSource};
use orana_api::overview::{GetOverview, OpenProblem, OpenProblemKind, Overview};
use orana_core::NamespaceId;

use self::problems::{ProblemRow, keep_first_of_each_kind};
use crate::html::Html;
use crate::page::{Page, PageResponse, PageResult};
use crate::pages::cluster;
use crate::pages::configs::changes;
use crate::pages::traffic::monitor;
use crate::request::PageRequest;
use crate::ui::{self, Level, drained_name};

pub(super) use self::problems::{card as problems_card, card_of_client as client_problems_card, level_of};

#[derive(Template)]
#[template(path = "diagnostics/overview/overview.html")]
struct OverviewTemplate<'a> {
    request: &'a PageRequest,
    overview: &'a Overview,
    problems: Vec<ProblemRow<'a>>,
    problems_card: Html,
    drains: Vec<&'a OpenProblem>,
    hidden_drains: usize,
    trends: Html,
    charts: Html,
    changes: Html,
    cluster: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/overview/counts.html")]
struct CountsTemplate {
    counts: Vec<NavigationCount>,
}

/// A number beside an entry of the navigation.
struct NavigationCount {
    /// The attribute `data-count` of its place.
    place: String,
    level: Level,
    text: String,
}

impl OverviewTemplate<'_> {
    /// The worst problem, if it harms calls or writes.
    fn headline(&self) -> Html {
        let worst = self.problems.first().filter(|row| row.level <= Level::Warn);
        match worst.and_then(|row| row.headline.clone()) {
            Some(headline) => headline,
            None if self.overview.muted.iter().any(is_outage) => self.request.say("overview-muted-outage").html(),
            None if self.overview.services == 0 => self.request.say("overview-no-services").html(),
            None if self.overview.healthy_services < self.overview.services => {
                self.request.say("overview-no-failures").html()
            }
            None => self.request.say("overview-all-well").html(),
        }
    }

    /// The number of the problems that the verdict does not name.
    fn further_problems(&self) -> Html {
        let is_first_named = self.problems.first().is_some_and(|row| row.headline.is_some());
        match self.problems.len() + self.overview.omitted_problems - usize::from(is_first_named) {
            0 => Html::default(),
            count if is_first_named => self.request.say("overview-more-problems").count(count).html(),
            count => self.request.say("overview-things-to-do").count(count).html(),
        }
    }
}

pub(crate) async fn show(request: &PageRequest) -> PageResult {
    let namespace = Some(request.namespace.clone());
    let overview = request.call(&GetOverview { namespace }).await?;
    // A namespace without services can still have a client that is looking for one.
    let has_own_problem = overview.problems.iter().any(|problem| !problem.namespaces.is_empty());
    if first_run::applies(request, &overview) && !has_own_problem {
        return first_run::show(request, &overview);
    }
    let (mut drains, problems): (Vec<_>, Vec<_>) = overview.problems.iter().partition(|problem| is_drain(problem));
    let problems_card = problems_card(request, problems.iter().copied().chain(&overview.muted));
    let mut problems: Vec<_> = problems.into_iter().map(|one| ProblemRow::new(request, one)).collect();
    problems.sort_by_key(|row| row.level);
    let cluster_health = members(request).await;
    let template = OverviewTemplate {
        request,
        overview: &overview,
        problems,
        problems_card,
        hidden_drains: keep_first_of_each_kind(&mut drains),
        drains,
        trends: trends::charts(request, &overview.trend).await,
        charts: charts(request).await,
        changes: changes::list(request, &overview.changes),
        cluster: cluster_health
            .map(|cluster_health| cluster::summary_card(request, &cluster_health))
            .unwrap_or_default(),
    };
    Page::new(request.say("section-overview"), &template).show()
}

impl OverviewTemplate<'_> {
    fn drained(&self, drain: &OpenProblem) -> Html {
        drained_name(self.request, &drain.subject)
    }
}

/// A retired service counts only while it has consumers.
fn is_outage(problem: &OpenProblem) -> bool {
    use OpenProblemKind::{Blocked, NoProvider, NoneServing, UnresolvedSubscription};
    let is_retired = problem.mute.as_ref().is_some_and(|mute| mute.until.is_none());
    matches!(
        problem.kind,
        Blocked | NoProvider | NoneServing | UnresolvedSubscription
    ) && (!is_retired || problem.count > Some(0))
}

fn is_drain(problem: &OpenProblem) -> bool {
    problem.kind == OpenProblemKind::Drained
}

/// An account with grants may not see the cluster.
async fn members(request: &PageRequest) -> Option<ClusterHealth> {
    request.call_quietly(&GetClusterHealth::default()).await.ok()
}

/// This page must not wait for Prometheus. An account with grants may have no statistics of everything.
async fn charts(request: &PageRequest) -> Html {
    let query = GetSeries {
        namespace: Some(request.namespace.clone()),
        source: Some(StatisticsSource::Reports),
        ..GetSeries::default()
    };
    match request.call_quietly(&query).await {
        Ok(mut series) => {
            // Like the trends above them, the charts start with their data. A few minutes would be a dot within the hour.
            series.from = series.points.first().map_or(series.from, |first| first.at);
            series.marks.retain(|mark| mark.at >= series.from);
            monitor::call_charts(request, &series)
        }
        Err(_) => Html::default(),
    }
}

/// The numbers for the navigation and the namespace switch.
pub(crate) async fn counts(request: &PageRequest) -> PageResult {
    let problems = request.call_quietly(&GetOverview::default()).await?.problems;
    let mut counts = Vec::from_iter(count_problems("overview".to_owned(), &problems, &request.namespace));
    for namespace in &request.namespaces {
        let own: Vec<OpenProblem> = problems
            .iter()
            .filter(|one| !one.namespaces.is_empty())
            .cloned()
            .collect();
        counts.extend(count_problems(
            format!("namespace:{}", namespace.id),
            &own,
            &namespace.id,
        ));
    }
    if let Some(ClusterHealth { members, quorum, .. }) = members(request).await {
        let working = members.iter().filter(|member| member.state == MemberState::Ok).count();
        if working < members.len() {
            counts.push(NavigationCount {
                place: "cluster".to_owned(),
                level: if quorum { Level::Warn } else { Level::Down },
                text: format!("{working}/{}", members.len()),
            });
        }
    }
    Ok(PageResponse::Fragment(Html::of(&CountsTemplate { counts })))
}

/// A problem without namespaces concerns all.
fn count_problems(place: String, problems: &[OpenProblem], namespace: &NamespaceId) -> Option<NavigationCount> {
    let concerns = |problem: &&OpenProblem| {
        problem.namespaces.is_empty() || problem.namespaces.iter().any(|other| other == namespace)
    };
    let levels = problems.iter().filter(concerns).map(|problem| level_of(problem.kind));
    let levels: Vec<Level> = levels.filter(|level| *level <= Level::Warn).collect();
    Some(NavigationCount {
        place,
        level: *levels.iter().min()?,
        text: levels.len().to_string(),
    })
}
