//! Everything at one host or address: its drain, its registrations and its journal.

use std::time::Duration;

use orana_api::applications::{AddressRegistration, GetAddress};
use orana_api::drains::{DrainState, DrainStatus, EndDrain, MissingConsumer, StartDrain};
use orana_api::journal::ListJournal;
use orana_api::processes::InstanceState;
use orana_api::{Side, TimeSpan};

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, application_link, author, health, label, link, path_of, state, text, time};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn show(request: &PageRequest<'_>, host: &str) -> PageResult {
    let words = request.words;
    let query = GetAddress {
        host: host.to_owned(),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        ..GetAddress::default()
    };
    let found = request.call(&query).await?;
    let mut page = PageContent::new(&found.address);
    if !request.action().is_empty() {
        match act(request, &found.address).await {
            Ok(()) => return PageContent::redirect(request.with(&[])),
            Err(problem) => page.fail(&problem),
        }
    }
    let is_in_progress = found.drains.iter().any(|drain| !drain.safe);
    let drains = found.drains.iter().map(|drain| progress(request, drain));
    page.add(PageBlock::Live("drains", is_in_progress, drains.collect()));
    let can_be_drained =
        |row: &AddressRegistration| row.process.side == Side::Provider && row.process.state != InstanceState::Drained;
    if request.may_operate() && found.registrations.iter().any(can_be_drained) {
        page.add(drain_form(request, &found.address));
    }

    page.heading(words.registrations);
    let rows = found.registrations.iter().map(|row| {
        let process = &row.process;
        row!(words, format!("{} {} {}", row.service, process.address, process.application);
            service: link("services", &row.service),
            state: health(words, process),
            side: label(words, process.side),
            address: link("addresses", &process.address),
            application: application_link(&process.application),
            registered_through: process.registered_through.to_string(),
            expires_in_ms: row.expires_in_ms,
        )
    });
    let table = DataTable::new(request, words.registrations, rows).or_say(words.not_registered);
    page.add(table.paged(request, &found.page).sorted(request));
    page.heading(words.journal);
    page.add(journal(request, &found.address, request.text("namespace")).await?);
    Ok(page)
}

async fn act(request: &PageRequest<'_>, address: &str) -> ApiResult<()> {
    let address = address.to_owned();
    let reason = request.text("reason");
    match request.action() {
        "drain" => {
            let until_exit = request.value("for") == "exit";
            let drain = StartDrain {
                address,
                duration: if until_exit { None } else { request.parsed("for")? },
                until_exit,
                force: request.flag("force"),
                wait: None,
                reason,
            };
            request.call(&drain).await.map(drop)
        }
        "bring_back" => request.call(&EndDrain { address, reason }).await.map(drop),
        _ => Ok(()),
    }
}

fn drain_form(request: &PageRequest<'_>, address: &str) -> PageBlock {
    let words = request.words;
    request.record(&StartDrain {
        address: address.to_owned(),
        wait: Some(TimeSpan(Duration::from_secs(60))),
        ..StartDrain::default()
    });
    let durations = [
        ("", words.until_removed),
        ("exit", words.until_exit),
        ("30m", "30 min"),
        ("2h", "2 h"),
        ("24h", "24 h"),
    ];
    FormBuilder::action(request, words.drain_hint, labels!(words; drain))
        .select("for", words.duration, &durations)
        .text("reason", words.reason, "")
        .check("force", words.force_drain)
        .into()
}

fn progress(request: &PageRequest<'_>, status: &DrainStatus) -> PageBlock {
    let words = request.words;
    let DrainStatus { drain, consumers, .. } = status;
    let end = match drain.until {
        Some(until) => time(until),
        None if drain.until_exit => text(words.until_exit),
        None => text(words.until_removed),
    };
    let head = vec![
        state(words, InstanceState::Drained),
        text(&drain.address),
        InlineItem::Muted(format!("· {} {} ·", words.user, drain.by)),
        text(&drain.reason),
        time(drain.at),
        InlineItem::Muted("→".into()),
        end,
    ];
    let telling = fill(words.telling, &[&consumers.told, &consumers.total]);
    let steps = vec![
        (telling, status.state != DrainState::Telling),
        (words.applying.into(), status.safe),
        (words.safe.into(), status.safe),
    ];
    let calls = status
        .calls_last_minute
        .map_or(words.unknown.to_owned(), |calls| calls.to_string());
    let mut foot = vec![text(&fill(words.last_minute, &[&calls]))];
    if status.state == DrainState::Applying
        && let Some(safe_at) = status.safe_at
    {
        foot.extend([text(words.safe_at), time(safe_at)]);
    }
    if request.may_operate() {
        foot.push(InlineItem::Post(
            path_of("addresses", &drain.address),
            "bring_back",
            words.bring_back,
        ));
    }
    let mut blocks = vec![PageBlock::Line(head), PageBlock::Steps(steps), PageBlock::Line(foot)];
    if !consumers.missing.is_empty() {
        let names: Vec<_> = consumers.missing.iter().map(consumer_name).collect();
        blocks.push(notice("warn", &format!("{} {}", words.waiting_for, names.join(", "))));
    }
    PageBlock::Group("card", blocks)
}

fn consumer_name(consumer: &MissingConsumer) -> String {
    let application = consumer.application.as_deref().unwrap_or_default();
    format!("{application} {} {}", consumer.frontend, consumer.client)
}

/// `subject` has addresses, hosts or names of services, with commas between them.
pub(super) async fn journal(
    request: &PageRequest<'_>,
    subject: &str,
    namespace: Option<String>,
) -> ApiResult<DataTable> {
    let words = request.words;
    let query = ListJournal {
        subject: Some(subject.to_owned()),
        namespace,
        to: request.parsed("to")?,
        ..ListJournal::default()
    };
    let journal = request.call(&query).await?;
    let rows = journal.entries.iter().map(|entry| {
        // The journal knows the interface, which several services can have.
        let services = url("/services", &[("q", &entry.service), ("namespace", &entry.namespace)]);
        row!(words, format!("{} {} {}", entry.at, entry.address, entry.service);
            at: time(entry.at),
            event: state(words, entry.event),
            address: link("addresses", &entry.address),
            service: InlineItem::Link(services, entry.service.clone()),
            namespace: &entry.namespace,
            side: label(words, entry.side),
            user: author(&entry.user, &entry.frontend, &entry.client),
        )
    });
    let mut table = DataTable::new(request, words.journal, rows);
    if journal.page.total == journal.page.size
        && let Some(oldest) = journal.entries.last()
    {
        let earlier = request.with(&[("to", &(oldest.at - 1).to_string())]);
        table.footer.push(InlineItem::Action(earlier, words.earlier, ""));
    }
    Ok(table)
}
