//! The sites that this one follows, each with the state of its link.

use askama::Template;
use orana_api::sites::{LinkState, ListSites, SiteLink};

use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, Level};

#[derive(Template)]
#[template(path = "sites/links.html")]
struct SitesTemplate<'a> {
    request: &'a PageRequest,
    links: Vec<SiteLink>,
    /// Why the links cannot be shown; empty if they can.
    problem: Html,
}

impl SitesTemplate<'_> {
    /// The review of a drain of the whole site, if the user may operate.
    fn drain_link(&self) -> Option<Link> {
        let request = self.request;
        let site = request.context.site.as_ref()?;
        let review = request.link("/addresses/drain-site").segment(site);
        request.may_operate_everywhere().then_some(review)
    }

    fn state(&self, link: &SiteLink) -> Html {
        let level = match link.state {
            LinkState::Following => Level::Ok,
            LinkState::Connecting => Level::Info,
            LinkState::Unknown => Level::Warn,
            LinkState::NoResponse | LinkState::Rejected => Level::Down,
        };
        ui::state(level, self.request.label("sites-link", link.state))
    }

    /// The cells after the state, each with the heading of its column.
    fn numbers(&self, link: &SiteLink) -> [(Html, Html); 5] {
        let request = self.request;
        let lag = link.lag_ms.map(|lag| Html::text(ui::millis(lag)));
        let age = link.age_ms.map(|age| request.duration(age).html());
        let cells = [
            ("lag", lag.filter(|_| link.state == LinkState::Following)),
            ("age", age),
            ("services", Some(Html::text(ui::number(link.service_count)))),
            ("instances", Some(Html::text(ui::number(link.instance_count)))),
            ("shown", Some(Html::text(ui::number(link.shown_count)))),
        ];
        cells.map(|(name, value)| {
            let heading = request.label("sites-column", name).html();
            (heading, value.unwrap_or_else(|| Html::text("–")))
        })
    }

    fn headings(&self) -> [Html; 5] {
        self.numbers(&SiteLink::default()).map(|(heading, _)| heading)
    }

    /// What an operator must know about the links that are not as they should be.
    fn notes(&self) -> Vec<Html> {
        let request = self.request;
        let mut notes = Vec::new();
        for link in &self.links {
            let say = |id: &str| request.say(id).with("site", &link.name);
            if let Some(end) = link.copies_end_at {
                notes.push(say("sites-copies-end").markup("time", ui::time(end)).html());
            }
            if link.skipped_count > 0 {
                notes.push(say("sites-skipped").count(link.skipped_count).html());
            }
            if let Some(error) = &link.error {
                let error = request.message(&error.as_str().into());
                notes.push(say("sites-error").markup("error", error).html());
            }
        }
        notes
    }
}

/// The card "Sites". It is empty unless this cluster has the name of a site.
pub(crate) async fn card(request: &PageRequest) -> Html {
    if request.context.site.is_none() {
        return Html::default();
    }
    let mut template = SitesTemplate {
        request,
        links: Vec::new(),
        problem: Html::default(),
    };
    match request.call(&ListSites {}).await {
        Ok(list) => template.links = list.links,
        // The members matter more, above all during an outage.
        Err(problem) => template.problem = request.problem_text(&problem),
    }
    Html::of(&template)
}
