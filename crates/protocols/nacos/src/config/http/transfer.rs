//! Export, import and clone as the tools of Nacos ask for them. An import or a clone is that of the operators' API:
//! one change with one undo. So `ABORT` writes nothing at all, while Nacos keeps what precedes the first conflict.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use orana_api::transfers::{CloneConfigs, ConflictPolicy, ImportConfigs, TransferPlan, TransferStatus};
use orana_api::{MessageCode, ProblemCode};
use orana_catalog::{ConfigId, StoredVersion};
use orana_core::NamespaceId;
use orana_core::audit::AuditEvent;
use orana_member::wall_time;
use orana_transport::{ApiError, shorten};
use orana_wire::nacos::archive::{self, ArchiveFile, ArchiveForm, ArchivedConfig};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{ApiVersion, requested_search};
use crate::config::http_request::ConfigRequest;
use crate::config::publication::{config_id, namespace};
use crate::config::search::{self, ConfigSearch};
use crate::config::{ConfigError, format_of};
use crate::features::NacosFeatures;

/// The codes of Nacos.
const UNKNOWN_NAMESPACE: i64 = 100_001;
const UNKNOWN_NAMESPACE_V3: i64 = 22_001;
const WRONG_METADATA: i64 = 100_002;
const UNREADABLE_FILE: i64 = 100_004;
const EMPTY_FILE: i64 = 100_005;
const NOTHING_SELECTED: i64 = 100_006;

/// The response to an export is only the ZIP file, so this file in it names the configs that it lacks.
const SKIPPED_FILE: &str = "skipped.txt";

/// Why nothing was written.
struct TransferRejection {
    status: StatusCode,
    code: i64,
    message: String,
}

/// One configuration of a clone, in the words of either version. A blank name stays as it is.
#[derive(Deserialize)]
struct CloneItem {
    /// A number, or its digits.
    #[serde(rename = "cfgId", alias = "configId")]
    number: Value,
    #[serde(default, rename = "dataId", alias = "targetDataId")]
    key: Option<String>,
    #[serde(default, alias = "targetGroupName")]
    group: Option<String>,
}

impl TransferRejection {
    fn new(code: i64, message: &str) -> TransferRejection {
        TransferRejection {
            status: StatusCode::BAD_REQUEST,
            code,
            message: message.to_owned(),
        }
    }
}

impl From<ConfigError> for TransferRejection {
    fn from(error: ConfigError) -> TransferRejection {
        TransferRejection {
            status: error.status(),
            code: error.code(),
            message: error.to_string(),
        }
    }
}

impl From<ApiError> for TransferRejection {
    fn from(error: ApiError) -> TransferRejection {
        let status = error.code().status();
        let problem = error.into_problem();
        let code = match problem.cause.as_ref().map_or(MessageCode::Other, |cause| cause.code) {
            MessageCode::UnknownNamespace => UNKNOWN_NAMESPACE,
            MessageCode::ArchiveMetadata => WRONG_METADATA,
            MessageCode::ArchiveUnreadable => UNREADABLE_FILE,
            MessageCode::ArchiveEmpty => EMPTY_FILE,
            _ => i64::from(status.as_u16()),
        };
        TransferRejection {
            status,
            code,
            message: problem.detail,
        }
    }
}

fn to_archived(id: &ConfigId, stored: StoredVersion) -> Result<ArchivedConfig, ConfigError> {
    let format = Some(format_of(&stored.version).to_owned());
    let attributes = stored.version.attributes;
    let config = ArchivedConfig {
        group: id.group.to_string(),
        data_id: id.data_id.to_string(),
        content: stored.version.content.into_bytes(),
        format,
        application: Some(attributes.application),
        description: Some(attributes.description),
        data_key: None,
    };
    if stored.version.data_key.is_empty() {
        return Ok(config);
    }
    Err(ConfigError::Unsupported(format!(
        "cannot export `{id}`, because only its clients can decrypt it; select the others with `ids`"
    )))
}

fn to_files(mut configs: Vec<ArchivedConfig>, form: ArchiveForm) -> Vec<ArchiveFile> {
    let skipped = configs.extract_if(.., |config| !archive::is_portable_path(&config.path()));
    let lines = skipped.map(|config| {
        format!(
            "{} was skipped, because its name is not safe for a file\n",
            config.path()
        )
    });
    let report = String::from_iter(lines);
    let mut files = archive::to_files(configs, form);
    if !report.is_empty() {
        files.push(ArchiveFile {
            path: SKIPPED_FILE.to_owned(),
            data: report.into_bytes(),
        });
    }
    files
}

/// A ZIP file with the configurations that the parameters of a search select.
pub(super) async fn export(request: &ConfigRequest, form: ArchiveForm) -> Result<Response, ConfigError> {
    let search = ConfigSearch {
        page: 1,
        size: usize::MAX,
        ..requested_search(request)?
    };
    let source = NamespaceId::from_stored(namespace(&search.tenant));
    let page = search.run(request.catalog(), &request.caller).await?;
    let configs = page.items.into_iter().map(|(id, stored)| to_archived(&id, stored));
    let files = to_files(configs.collect::<Result<_, _>>()?, form);
    let zipped = request.caller.run_job(move || archive::zip(&files)).await;
    let zipped = zipped
        .map_err(orana_catalog::CatalogError::from)?
        .map_err(|error| ConfigError::Failed(error.to_string()))?;
    request.caller.audit(AuditEvent::ConfigsExported { namespace: source });

    let now = chrono::DateTime::from_timestamp_millis(wall_time().as_millis()).unwrap_or_default();
    let disposition = format!(
        "attachment;filename=nacos_config_export_{}.zip",
        now.format("%Y%m%d%H%M%S")
    );
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_DISPOSITION, disposition),
    ];
    Ok((headers, zipped).into_response())
}

fn policy(request: &ConfigRequest) -> Result<ConflictPolicy, ConfigError> {
    match &*request.text(&["policy"]).to_ascii_uppercase() {
        "" | "ABORT" => Ok(ConflictPolicy::Abort),
        "SKIP" => Ok(ConflictPolicy::Skip),
        "OVERWRITE" => Ok(ConflictPolicy::Overwrite),
        _ => Err(ConfigError::Invalid(
            "Param 'policy' is illegal, it must be ABORT, SKIP or OVERWRITE.".to_owned(),
        )),
    }
}

/// The namespace that gets the configurations. Unlike a single publication, a transfer needs one that exists.
async fn target_namespace(
    features: &Arc<dyn NacosFeatures>,
    request: &ConfigRequest,
) -> Result<NamespaceId, TransferRejection> {
    let target = NamespaceId::from_stored(namespace(request.text(&["namespace", "tenant", "namespaceId"])));
    features.check_namespace(&request.caller, &target).await?;
    Ok(target)
}

fn is_aborted(outcome: &Result<TransferPlan, ApiError>) -> bool {
    outcome
        .as_ref()
        .is_err_and(|error| error.code() == ProblemCode::Conflict)
}

pub(super) async fn import(version: ApiVersion, features: Arc<dyn NacosFeatures>, request: ConfigRequest) -> Response {
    let outcome = Box::pin(import_file(&features, &request)).await;
    respond(version, &request, outcome)
}

async fn import_file(
    features: &Arc<dyn NacosFeatures>,
    request: &ConfigRequest,
) -> Result<TransferPlan, TransferRejection> {
    if request.parameters.upload.is_empty() {
        return Err(TransferRejection::new(
            EMPTY_FILE,
            "send the ZIP file as the part `file` of a multipart form",
        ));
    }
    let mut import = ImportConfigs {
        namespace: target_namespace(features, request).await?,
        archive: Some(BASE64_STANDARD.encode(&request.parameters.upload)),
        policy: policy(request)?,
        dry_run: true,
        ..ImportConfigs::default()
    };
    // A Nacos response has no place for a warning, and such content would hide a working config from its clients.
    let plan = features.import_configs(&request.caller, import.clone()).await?;
    let warnings = plan.change.validation_warnings;
    if let Some(warning) = warnings.iter().find(|warning| warning.code == MessageCode::NotUtf8) {
        return Err(ConfigError::Invalid(format!("nothing was imported: {warning}")).into());
    }
    import.dry_run = false;
    let outcome = features.import_configs(&request.caller, import.clone()).await;
    if import.policy != ConflictPolicy::Abort || !is_aborted(&outcome) {
        return Ok(outcome?);
    }
    // The answer names the conflicts.
    import.dry_run = true;
    Ok(features.import_configs(&request.caller, import).await?)
}

pub(super) async fn clone(version: ApiVersion, features: Arc<dyn NacosFeatures>, request: ConfigRequest) -> Response {
    let outcome = Box::pin(clone_selected(&features, &request)).await;
    respond(version, &request, outcome)
}

async fn clone_selected(
    features: &Arc<dyn NacosFeatures>,
    request: &ConfigRequest,
) -> Result<TransferPlan, TransferRejection> {
    let items: Vec<CloneItem> = serde_json::from_slice(&request.parameters.upload).map_err(|error| {
        TransferRejection::new(
            NOTHING_SELECTED,
            &format!("expected a JSON list of configurations: {error}"),
        )
    })?;
    let to = target_namespace(features, request).await?;
    let all = search::list(request.catalog(), &request.caller, None).await?;
    let by_number = all
        .into_iter()
        .map(|(id, stored)| (search::numeric_id(&id, &stored), id));
    let mut clone = CloneConfigs {
        policy: policy(request)?,
        ..to_clone_request(&items, &by_number.collect(), to)?
    };
    let outcome = features.clone_configs(&request.caller, clone.clone()).await;
    if clone.policy != ConflictPolicy::Abort || !is_aborted(&outcome) {
        return Ok(outcome?);
    }
    clone.dry_run = true;
    Ok(features.clone_configs(&request.caller, clone).await?)
}

fn to_clone_request(
    items: &[CloneItem],
    by_number: &HashMap<i64, ConfigId>,
    to: NamespaceId,
) -> Result<CloneConfigs, TransferRejection> {
    let mut source = None;
    let mut renames = BTreeMap::new();
    for item in items {
        let number = item.number.as_i64().or_else(|| item.number.as_str()?.parse().ok());
        let Some(original) = number.and_then(|number| by_number.get(&number)) else {
            let reason = format!("there is no configuration with the id {}", item.number);
            return Err(TransferRejection::new(EMPTY_FILE, &reason));
        };
        let [group, key] = [&item.group, &item.key].map(|name| name.as_deref().filter(|name| !name.trim().is_empty()));
        let copy = config_id(&to, group.unwrap_or(&original.group), key.unwrap_or(&original.data_id))?;
        let [from_name, to_name] = [original, &copy].map(|id| format!("{}/{}", id.group, id.data_id));
        let is_repeated = renames.insert(from_name, to_name).is_some();
        if is_repeated || *source.get_or_insert(&original.namespace) != &original.namespace {
            let reason = "one clone takes its configurations from one namespace, and each of them once";
            return Err(ConfigError::Unsupported(reason.to_owned()).into());
        }
    }
    let source = source.ok_or_else(|| TransferRejection::new(NOTHING_SELECTED, "no configuration is selected"))?;
    Ok(CloneConfigs {
        namespace: source.clone(),
        configs: renames.keys().cloned().collect(),
        to,
        renames,
        ..CloneConfigs::default()
    })
}

/// Nacos compares no texts. It counts an equal configuration as overwritten, or else as skipped.
fn describe_plan(plan: &TransferPlan, policy: ConflictPolicy) -> Value {
    let mut succeeded = 0_usize;
    let mut failed = Vec::new();
    let mut skipped = Vec::new();
    for config in &plan.configs {
        let name = json!({"dataId": config.name.data_id, "group": config.name.group});
        if policy == ConflictPolicy::Overwrite || (config.written && !plan.change.dry_run) {
            succeeded += 1;
        } else if policy == ConflictPolicy::Abort && config.status == TransferStatus::Changed {
            failed.push(name);
        } else {
            skipped.push(name);
        }
    }
    let unrecognized: Vec<Value> = plan.skipped.iter().map(|file| json!({"itemName": file.path})).collect();
    let mut data = serde_json::Map::new();
    data.insert("succCount".to_owned(), succeeded.into());
    data.insert("skipCount".to_owned(), skipped.len().into());
    if !unrecognized.is_empty() {
        data.insert("unrecognizedCount".to_owned(), unrecognized.len().into());
    }
    for (field, names) in [
        ("failData", failed),
        ("skipData", skipped),
        ("unrecognizedData", unrecognized),
    ] {
        if !names.is_empty() {
            data.insert(field.to_owned(), names.into());
        }
    }
    data.into()
}

fn respond(version: ApiVersion, request: &ConfigRequest, outcome: Result<TransferPlan, TransferRejection>) -> Response {
    let is_v1 = version == ApiVersion::V1;
    match outcome {
        Ok(plan) => {
            let data = describe_plan(&plan, policy(request).unwrap_or_default());
            let code = if is_v1 { 200 } else { 0 };
            axum::Json(json!({"code": code, "message": "success", "data": data})).into_response()
        }
        Err(rejection) => {
            let code = match rejection.code {
                UNKNOWN_NAMESPACE if !is_v1 => UNKNOWN_NAMESPACE_V3,
                code => code,
            };
            let body = json!({"code": code, "message": shorten(&rejection.message), "data": null});
            (rejection.status, axum::Json(body)).into_response()
        }
    }
}
