//! Turns a MySQL or PostgreSQL dump of a Nacos database into the input of a transfer.
//!
//! ```text
//!  bytes ─▶ script.rs: statements ─▶ statement.rs: rows ─▶ tables.rs: NacosTables ─▶ TransferInput
//! ```

mod postgresql;
mod script;
mod statement;
mod tables;
#[cfg(test)]
mod tests;
mod update;

use std::collections::BTreeSet;

use orana_api::transfers::{MAX_IMPORT_FILE_BYTES, SkipReason, SkippedFile};
use orana_api::{ProblemCode, message};
use orana_catalog::{AttributePatch, ConfigId, MAX_CONFIG_BYTES};
use orana_core::{NamespaceId, PUBLIC_NAMESPACE};
use orana_kernel::namespaces::check_label;
use orana_transport::{ApiError, ApiResult, shorten};
use orana_wire::nacos::archive::{ArchivedConfig, ArchivedDataKey, MAX_CONFIGS};

use self::tables::{ConfigRow, NacosTables, RowKey};
use super::plan::{IncomingConfig, IncomingContent, TransferInput};

const MAX_NAMESPACES: usize = 1_000;

/// Why a dump cannot be imported.
#[derive(Debug)]
struct DumpError {
    /// Counted from 1.
    line: usize,
    reason: String,
}

impl DumpError {
    fn new(line: usize, reason: impl ToString) -> DumpError {
        DumpError {
            line,
            reason: reason.to_string(),
        }
    }

    /// For SQL that may be valid, but that only a database can run.
    fn unsupported(line: usize, reason: &str) -> DumpError {
        DumpError::new(
            line,
            format!("{reason}; run the file in a database and dump the result"),
        )
    }
}

impl From<DumpError> for ApiError {
    fn from(error: DumpError) -> ApiError {
        let reason = message!(
            DumpMalformed,
            "line {line} of the SQL dump: {reason}",
            line = error.line,
            reason = error.reason
        );
        ApiError::invalid("archive", reason)
    }
}

/// Whether an uploaded file is meant as a dump rather than as a ZIP file.
pub(super) fn is_dump(file: &[u8]) -> bool {
    const TABLE: &[u8] = b"config_info";
    let mentions_table = || file.windows(TABLE.len()).any(|word| word.eq_ignore_ascii_case(TABLE));
    !file.starts_with(b"PK") && (is_utf16(file) || mentions_table())
}

/// `mysqldump > FILE` writes UTF-16 in Windows PowerShell.
fn is_utf16(file: &[u8]) -> bool {
    matches!(file, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

/// The configs and namespaces of a dump. With a `target`, nothing outside that namespace is written. Blocks.
pub(super) fn to_input(dump: &[u8], target: Option<&NamespaceId>) -> ApiResult<TransferInput> {
    if dump.len() > MAX_IMPORT_FILE_BYTES {
        return Err(too_large());
    }
    if is_utf16(dump) {
        return Err(DumpError::new(1, "the file is UTF-16; save it as UTF-8").into());
    }
    if postgresql::is_archive(dump) {
        let reason = "the file is a `pg_dump` archive; convert it with `pg_restore --file nacos.sql FILE`";
        return Err(DumpError::new(1, reason).into());
    }
    let mut tables = NacosTables::parse(dump)?;
    let mut input = TransferInput::default();
    match target {
        Some(target) => select_namespace(&mut tables, target)?,
        None => add_namespaces(&tables, &mut input)?,
    }
    input.skipped = remove_superseded(&mut tables);

    let content_bytes: usize = tables.configs.values().map(|row| row.content.len()).sum();
    if tables.configs.len() > MAX_CONFIGS || content_bytes > MAX_CONFIG_BYTES || input.namespaces.len() > MAX_NAMESPACES
    {
        return Err(too_large());
    }
    for (key, row) in tables.configs {
        let namespace = match target {
            Some(target) => target.clone(),
            None => parse_tenant(&key.tenant, row.line)?,
        };
        let Ok(id) = ConfigId::new(&namespace, &key.group, &key.data_id) else {
            input.skipped.push(skipped(&key, SkipReason::Name));
            continue;
        };
        let tags = tables.tags.get(&key).map(|tags| tags.join(","));
        match to_content(&key, row, tags) {
            Ok(content) => input.configs.push(IncomingConfig { id, content }),
            Err(reason) => input.skipped.push(skipped(&key, reason)),
        }
    }
    if input.configs.is_empty() {
        let reason = message!(
            DumpEmpty,
            "the SQL dump has no configs to import; it needs rows of the table `config_info` from MySQL or PostgreSQL"
        );
        return Err(ApiError::invalid("archive", reason));
    }
    Ok(input)
}

fn too_large() -> ApiError {
    let cause = message!(
        DumpTooLarge,
        "a SQL dump is limited to 16 MiB, 1,000 namespaces, 5,000 configs and 10 MiB of content; dump only the \
         tables `config_info`, `tenant_info` and `config_tags_relation`, or split the dump"
    );
    ApiError::new(ProblemCode::PayloadTooLarge, cause)
}

fn namespace_of(key: &RowKey) -> &str {
    NamespaceId::name_or_public(&key.tenant)
}

fn parse_tenant(tenant: &str, line: usize) -> Result<NamespaceId, DumpError> {
    NamespaceId::parse(tenant).map_err(|error| DumpError::new(line, error))
}

fn skipped(key: &RowKey, reason: SkipReason) -> SkippedFile {
    let path = shorten(&format!("{}/{}/{}", namespace_of(key), key.group, key.data_id));
    SkippedFile { path, reason }
}

/// Keeps the configs that go to `target`: its own, or all of them if the dump has configs in only one namespace.
fn select_namespace(tables: &mut NacosTables, target: &str) -> ApiResult<()> {
    let namespaces: BTreeSet<&str> = tables.configs.keys().map(namespace_of).collect();
    if namespaces.contains(target) {
        tables.configs.retain(|key, _| namespace_of(key) == target);
    } else if namespaces.len() > 1 {
        let reason = message!(
            DumpOtherNamespaces,
            "the SQL dump has no configs in `{namespace}`; import the whole dump, or one of {namespaces}",
            namespace = shorten(&target),
            namespaces = shorten(&Vec::from_iter(namespaces).join(", "))
        );
        return Err(ApiError::invalid("namespace", reason));
    }
    Ok(())
}

/// Adds the namespaces of `tenant_info`, and unnamed ones for configs whose tenant is not listed there.
fn add_namespaces(tables: &NacosTables, input: &mut TransferInput) -> Result<(), DumpError> {
    for (id, row) in tables.tenants.iter().filter(|(id, _)| !id.is_empty()) {
        let id = parse_tenant(id, row.line)?;
        // As in Nacos, names do not have to be unique.
        check_label(&id, &row.label, &[]).map_err(|error| DumpError::new(row.line, error))?;
        input.namespaces.insert(id, row.label.clone());
    }
    for (key, row) in &tables.configs {
        let id = parse_tenant(&key.tenant, row.line)?;
        input.namespaces.entry(id).or_default();
    }
    Ok(())
}

/// A database that was upgraded to Nacos 3 can have a config under both the empty tenant and `public`. Removes the
/// former, and reports it if its content differs.
fn remove_superseded(tables: &mut NacosTables) -> Vec<SkippedFile> {
    let old_keys: Vec<RowKey> = tables
        .configs
        .keys()
        .filter(|key| key.tenant.is_empty())
        .cloned()
        .collect();
    let mut differing = Vec::new();
    for old_key in old_keys {
        let new_key = RowKey {
            tenant: PUBLIC_NAMESPACE.to_owned(),
            ..old_key.clone()
        };
        if let (Some(old), Some(new)) = (tables.configs.get(&old_key), tables.configs.get(&new_key)) {
            if old.content != new.content {
                differing.push(skipped(&old_key, SkipReason::Superseded));
            }
            tables.configs.remove(&old_key);
        }
    }
    differing
}

fn to_content(key: &RowKey, row: ConfigRow, tags: Option<String>) -> Result<IncomingContent, SkipReason> {
    if row.content.trim_ascii().is_empty() {
        return Err(SkipReason::Empty);
    }
    let file = ArchivedConfig {
        group: key.group.clone(),
        data_id: key.data_id.clone(),
        data_key: row
            .encrypted_data_key
            .map(|key| ArchivedDataKey::new(key, &row.content)),
        content: row.content,
        format: row.format,
        application: row.application,
        description: row.description,
    };
    let attributes = Box::new(AttributePatch {
        tags,
        usage: row.usage,
        effect: row.effect,
        schema: row.schema,
        ..AttributePatch::default()
    });
    Ok(IncomingContent::DumpRow { file, attributes })
}
