//! Configurations, of which rules are a part: their lists, their listeners and their history.

use axum::http::StatusCode;
use orana_api::configs::{
    Config, ConfigName, ConfigPath, DiffVersions, GetConfig, ListConfigs, ListRules, ListVersions, PutConfig,
    VersionSummary,
};
use orana_api::processes::ListState;
use orana_api::services::DEFAULT_NAMESPACE;

use super::editor::Editor;
use super::intents;
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, author, configuration_link, configuration_path, path_of, state, text, time};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::DataTable;

const MAX_LISTENERS: usize = 200;

/// The rules that match the filters of `query`.
pub(super) async fn rule_table(request: &PageRequest<'_>, mut query: ListRules) -> ApiResult<DataTable> {
    let words = request.words;
    query.page = request.parsed("page")?;
    let list = request.call(&query).await?;
    let rows = list.rules.iter().map(|rule| {
        let name = &rule.config.name;
        let current = &rule.config.current;
        row!(words, configuration_path(name);
            key: configuration_link(name),
            namespace: &name.namespace,
            state: state(words, rule.state),
            services: rule.services,
            version: current.version.map(|number| number.to_string()),
            user: version_author(current),
            at: current.at.map(time),
        )
    });
    let table = DataTable::new(request, words.rules, rows).paged(request, &list.page);
    Ok(if query.q.is_none() {
        table.or_say(words.no_rules)
    } else {
        table
    })
}

pub(super) async fn list_rules(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    if let Some(key) = request.text("key") {
        return PageContent::redirect(path_of("rules", &key));
    }
    let mut page = PageContent::new(words.rules);
    page.actions = intents::buttons(request, "service", "");
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
    let query = ListRules {
        q: request.text("q"),
        namespace: request.text("namespace"),
        ..ListRules::default()
    };
    page.add(rule_table(request, query).await?);
    page.add(FormBuilder::filter(request, words.create).text("key", words.key, "shop.condition-router"));
    Ok(page)
}

pub(super) async fn list(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    if let Some(key) = request.text("key") {
        return PageContent::redirect(configuration_path(&ConfigName {
            namespace: request.value("namespace").to_owned(),
            group: request.value("group").to_owned(),
            key,
        }));
    }
    let query = ListConfigs {
        q: request.text("q"),
        page: request.parsed("page")?,
        ..ListConfigs::default()
    };
    let list = request.call(&query).await?;
    let mut page = PageContent::new(words.configs);
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, ""));
    if !list.complete {
        page.add(notice("warn", words.incomplete));
    }
    let rows = list.configs.iter().map(|config| {
        row!(words, configuration_path(&config.name);
            key: configuration_link(&config.name),
            namespace: &config.name.namespace,
            group: &config.name.group,
            version: config.current.version.map(|number| number.to_string()),
            bytes: config.current.bytes,
            user: version_author(&config.current),
            at: config.current.at.map(time),
        )
    });
    let table = DataTable::new(request, words.configs, rows).paged(request, &list.page);
    page.add(if query.q.is_none() {
        table.or_say(words.no_configs)
    } else {
        table
    });
    page.add(
        FormBuilder::filter(request, words.create)
            .text("namespace", words.namespace, "")
            .or_showing(DEFAULT_NAMESPACE)
            .text("group", words.group, "")
            .or_showing("dubbo")
            .text("key", words.key, "dubbo.properties"),
    );
    Ok(page)
}

/// The page of a configuration that does not exist has an empty editor.
pub(super) async fn show(request: &PageRequest<'_>, path: ConfigPath) -> PageResult {
    let words = request.words;
    let stored = match request.call(&GetConfig { config: path.clone() }).await {
        Ok(stored) => Some(stored),
        Err(problem) if problem.status == StatusCode::NOT_FOUND => None,
        Err(problem) => return Err(problem),
    };
    let key = match &path {
        ConfigPath::Config(name) => &name.key,
        ConfigPath::Rule(key) => key,
    };
    let mut page = PageContent::new(key);
    if let Some(stored) = &stored {
        page.summary = summary(request, stored);
        if request.may_operate() {
            let target = url(request.path, &[("etag", &stored.etag)]);
            page.actions.push(InlineItem::Post(target, "remove", words.remove));
        }
    }
    let stored = stored.as_ref();
    match page.tabs(request, labels!(words; edit, history, listeners)) {
        "history" => add_history(request, &mut page, &path, stored).await?,
        "listeners" => page.add(listeners(request, stored)),
        _ => {
            let subject = orana_access::subject_of_key(key);
            return Editor {
                request,
                path: &path,
                stored,
                subject,
            }
            .show(page)
            .await;
        }
    }
    Ok(page)
}

fn version_author(version: &VersionSummary) -> Vec<InlineItem> {
    author(&version.user, &version.frontend, &version.client)
}

fn summary(request: &PageRequest<'_>, stored: &Config) -> Vec<InlineItem> {
    let name = &stored.summary.name;
    let current = &stored.summary.current;
    let mut items = vec![text(&format!("{} / {} ·", name.namespace, name.group))];
    items.extend(
        current
            .version
            .map(|number| text(&format!("{} {number} ·", request.words.version))),
    );
    items.extend(current.at.map(time));
    items.extend(version_author(current));
    items
}

fn listeners(request: &PageRequest<'_>, stored: Option<&Config>) -> DataTable {
    let words = request.words;
    let listeners = stored.into_iter().flat_map(|stored| &stored.listeners);
    let rows = listeners.take(MAX_LISTENERS).map(|listener| {
        row!(words, listener.address;
            client: listener.address.to_string(),
            application: &listener.application,
            frontend: listener.frontend.to_string(),
            client_version: &listener.client_version,
            state: state(words, if listener.current { ListState::Current } else { ListState::Behind }),
        )
    });
    DataTable::new(request, words.listeners, rows)
}

async fn add_history(
    request: &PageRequest<'_>,
    page: &mut PageContent,
    path: &ConfigPath,
    stored: Option<&Config>,
) -> ApiResult<()> {
    let words = request.words;
    match requested_difference(request, path, stored).await? {
        Some(diff) if diff.is_empty() => page.add(notice("idle", words.no_difference)),
        Some(diff) => page.add(PageBlock::Diff(diff)),
        None => {}
    }
    let query = ListVersions {
        config: path.clone(),
        page: request.parsed("page")?,
        ..ListVersions::default()
    };
    let list = request.call(&query).await?;
    let current = stored.and_then(|stored| stored.summary.current.version);
    let rows = list.versions.iter().map(|version| {
        let number = version.version.map(|number| number.to_string()).unwrap_or_default();
        let difference = url(request.path, &[("tab", "history"), ("version", &number)]);
        let restore = InlineItem::Action(url(request.path, &[("restore", &number)]), words.go_back, "");
        let can_restore = version.version != current && version.bytes != Some(0);
        row!(words, number;
            version: InlineItem::Link(difference, format!("{} {number}", words.version)),
            at: version.at.map(time),
            user: version_author(version),
            action: &version.action,
            reason: &version.reason,
            bytes: version.bytes,
            actions: can_restore.then_some(restore),
        )
    });
    page.add(DataTable::new(request, words.history, rows).paged(request, &list.page));
    page.add(
        FormBuilder::filter(request, words.compare)
            .text("version", words.version, "2")
            .text("with", words.with, "1"),
    );
    page.add(FormBuilder::filter(request, words.compare).text("namespace", words.compare_with, "dev"));
    Ok(())
}

/// The difference between two versions, or to the same configuration in another namespace.
async fn requested_difference(
    request: &PageRequest<'_>,
    path: &ConfigPath,
    stored: Option<&Config>,
) -> ApiResult<Option<String>> {
    if let Some(number) = request.parsed("version")? {
        let query = DiffVersions {
            config: path.clone(),
            number,
            with: request.parsed("with")?,
        };
        return Ok(Some(request.call(&query).await?.diff));
    }
    let (Some(namespace), Some(stored)) = (request.text("namespace"), stored) else {
        return Ok(None);
    };
    let other = ConfigPath::Config(ConfigName {
        namespace,
        ..stored.summary.name.clone()
    });
    let trial = PutConfig {
        config: path.clone(),
        text: request.call(&GetConfig { config: other }).await?.text,
        dry_run: true,
        ..PutConfig::default()
    };
    let writes = request.call(&trial).await?.change.writes;
    Ok(Some(writes.into_iter().map(|write| write.diff).collect()))
}
