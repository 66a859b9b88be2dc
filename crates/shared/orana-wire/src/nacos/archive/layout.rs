//! The files of an archive: `GROUP/DATA_ID` for each text, and one file with metadata.
//!
//! The new form has `.metadata.yml`. The old form has nothing, or `.meta.yml`, which is no YAML: it has lines
//! `GROUP.KEY.app=APPLICATION`, where the last `.` of the key is written as `~`.

use std::collections::{BTreeMap, HashMap};

use super::{ArchiveError, ArchiveFile, MAX_CONFIGS};
use crate::nacos::content_md5;
use crate::rule::yaml::{self, YamlNode, YamlValue};

const METADATA: &str = ".metadata.yml";
const OLD_METADATA: &str = ".meta.yml";

/// A configuration in an archive. An attribute is `None` if the archive says nothing about it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchivedConfig {
    /// Its group.
    pub group: String,
    /// Its data id.
    pub data_id: String,
    /// Its content, in any encoding.
    pub content: Vec<u8>,
    /// Its type, such as `yaml`.
    pub format: Option<String>,
    /// The application that owns it.
    pub application: Option<String>,
    /// Its description.
    pub description: Option<String>,
    /// The key of encrypted content. Only the new form has it, and Nacos itself does not write it.
    pub data_key: Option<ArchivedDataKey>,
}

/// A data key with the checksum of its ciphertext, because people edit exported files but not their metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedDataKey {
    key: String,
    content_md5: String,
}

/// The two forms of the metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArchiveForm {
    /// With types, applications and descriptions. Nacos 3 reads only this one.
    New,
    /// With applications only.
    Old,
}

/// Why a file is no configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileDefect {
    /// Its path is not `GROUP/DATA_ID`.
    Name,
    /// It is a hidden binary file, such as `.DS_Store` or an editor's swap file.
    Binary,
    /// It is blank.
    Empty,
    /// Only the metadata have it.
    Missing,
}

/// What the files of an archive mean.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveContent {
    /// In the order of the files.
    pub configs: Vec<ArchivedConfig>,
    /// The paths of the other files.
    pub defects: Vec<(String, FileDefect)>,
}

impl ArchivedDataKey {
    /// The key that decrypts `content`.
    pub fn new(key: String, content: &[u8]) -> ArchivedDataKey {
        ArchivedDataKey {
            key,
            content_md5: content_md5(content),
        }
    }
}

impl ArchivedConfig {
    /// The data key, unless the content was edited after the export.
    pub fn matching_data_key(&self) -> Option<&str> {
        let archived = self.data_key.as_ref()?;
        (archived.content_md5 == content_md5(&self.content)).then_some(archived.key.as_str())
    }

    /// `GROUP/DATA_ID`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.group, self.data_id)
    }

    /// The type that the end of the key suggests.
    pub fn format_of_key(&self) -> Option<&'static str> {
        let (_, extension) = self.data_id.rsplit_once('.')?;
        match &*extension.to_ascii_lowercase() {
            "yaml" | "yml" => Some("yaml"),
            "html" | "htm" => Some("html"),
            other => ["json", "properties", "xml", "toml"]
                .into_iter()
                .find(|format| *format == other),
        }
    }

    /// The name of its line in the old form.
    fn old_name(&self) -> String {
        match self.data_id.rsplit_once('.') {
            Some((stem, extension)) => format!("{}.{stem}~{extension}.app", self.group),
            None => format!("{}.{}.app", self.group, self.data_id),
        }
    }
}

/// Whether a path is that of the metadata, or a `GROUP/DATA_ID` that stays inside its directory on every system. No group
/// begins with a dot, so that an export cannot write into `.git`.
pub fn is_portable_path(path: &str) -> bool {
    let is_name = |name: &str| {
        let has_separator = name.contains(['/', '\\']) || name.contains(char::is_control);
        !has_separator && !matches!(name, "" | "." | "..")
    };
    match path.split_once('/') {
        Some((group, data_id)) => is_name(group) && !group.starts_with('.') && is_name(data_id),
        None => path == METADATA,
    }
}

/// Reads the files of either form. A file that the metadata do not name is a configuration, too, because people add
/// files to a directory by hand.
///
/// # Errors
/// If the metadata are wrong, or there are too many configurations.
pub fn to_configs(files: Vec<ArchiveFile>) -> Result<ArchiveContent, ArchiveError> {
    let text_of = |path: &str| {
        let file = files.iter().find(|file| file.path == path);
        let text = file.map(|file| String::from_utf8(file.data.clone())).transpose();
        text.map_err(|_| ArchiveError::Metadata(format!("`{path}` is not valid UTF-8; convert it to UTF-8")))
    };
    let mut described = match text_of(METADATA)? {
        Some(text) => read_metadata(&text)?,
        None => BTreeMap::new(),
    };
    let old_metadata = text_of(OLD_METADATA)?.unwrap_or_default();
    let applications: HashMap<&str, &str> = old_metadata.lines().filter_map(|line| line.split_once('=')).collect();

    let mut content = ArchiveContent::default();
    for ArchiveFile { path, data } in files {
        if path == METADATA || path == OLD_METADATA {
            continue;
        }
        let attributes = described.remove(&path).unwrap_or_default();
        match read_config(&path, data, attributes) {
            Ok(mut config) => {
                if let Some(application) = applications.get(&*config.old_name()) {
                    config.application.get_or_insert_with(|| (*application).to_owned());
                }
                content.configs.push(config);
            }
            Err(defect) => content.defects.push((path, defect)),
        }
    }
    let missing = described.into_keys().map(|path| (path, FileDefect::Missing));
    content.defects.extend(missing);
    if content.configs.len() > MAX_CONFIGS {
        return Err(ArchiveError::TooLarge);
    }
    Ok(content)
}

fn read_config(path: &str, data: Vec<u8>, attributes: ArchivedConfig) -> Result<ArchivedConfig, FileDefect> {
    let (group, data_id) = match path.split_once('/') {
        Some(names) if is_portable_path(path) => names,
        _ => return Err(FileDefect::Name),
    };
    match str::from_utf8(&data) {
        Ok(content) if content.trim().is_empty() => return Err(FileDefect::Empty),
        Err(_) if data_id.starts_with('.') => return Err(FileDefect::Binary),
        _ => {}
    }
    Ok(ArchivedConfig {
        group: group.to_owned(),
        data_id: data_id.to_owned(),
        content: data,
        ..attributes
    })
}

/// The items of `.metadata.yml` by their paths, without texts.
fn read_metadata(content: &str) -> Result<BTreeMap<String, ArchivedConfig>, ArchiveError> {
    let document = yaml::parse(content).map_err(|error| ArchiveError::Metadata(error.to_string()))?;
    let Some(YamlValue::Sequence(items)) = document.root.get("metadata").map(|list| &list.value) else {
        return Err(ArchiveError::Metadata("expected a list `metadata`".to_owned()));
    };
    let mut described = BTreeMap::new();
    for item in items {
        let required = |name: &str| {
            let missing = || ArchiveError::Metadata(format!("line {}: `{name}` is missing", item.at.line));
            field(item, name).filter(|value| !value.is_empty()).ok_or_else(missing)
        };
        // Nacos writes `null` for an attribute without a value.
        let named = |name: &str| item.get(name).map(|_| field(item, name).unwrap_or_default());
        let data_key = match field(item, "encryptedDataKey").filter(|key| !key.is_empty()) {
            Some(key) => Some(ArchivedDataKey {
                key,
                content_md5: required("md5")?,
            }),
            None => None,
        };
        let config = ArchivedConfig {
            group: required("group")?,
            data_id: required("dataId")?,
            content: Vec::new(),
            format: Some(required("type")?),
            application: named("appName"),
            description: named("desc"),
            data_key,
        };
        described.insert(config.path(), config);
    }
    Ok(described)
}

fn field(item: &YamlNode, name: &str) -> Option<String> {
    match &item.get(name).filter(|node| !node.is_null())?.value {
        YamlValue::Scalar(scalar) => scalar.to_text().map(|content| content.to_string()),
        YamlValue::Sequence(_) | YamlValue::Mapping(_) => None,
    }
}

/// The files of these configurations, with the metadata last. The caller has checked [`is_portable_path`].
pub fn to_files(configs: Vec<ArchivedConfig>, form: ArchiveForm) -> Vec<ArchiveFile> {
    let (path, metadata) = match form {
        ArchiveForm::New => (METADATA, write_metadata(&configs)),
        ArchiveForm::Old => (OLD_METADATA, write_old_metadata(&configs)),
    };
    let mut files = Vec::new();
    for config in configs {
        files.push(ArchiveFile {
            path: config.path(),
            data: config.content,
        });
    }
    if !metadata.is_empty() {
        files.push(ArchiveFile {
            path: path.to_owned(),
            data: metadata.into_bytes(),
        });
    }
    files
}

fn write_metadata(configs: &[ArchivedConfig]) -> String {
    let mut content = String::from(if configs.is_empty() {
        "metadata: []\n"
    } else {
        "metadata:\n"
    });
    for config in configs {
        let format = config.format.as_deref().or(config.format_of_key());
        for (start, value) in [
            ("- group: ", &*config.group),
            ("  dataId: ", &*config.data_id),
            ("  type: ", format.unwrap_or("text")),
            ("  appName: ", config.application.as_deref().unwrap_or_default()),
            ("  desc: ", config.description.as_deref().unwrap_or_default()),
        ] {
            content.extend([start, &quote(value), "\n"]);
        }
        if let Some(data_key) = &config.data_key {
            content.extend(["  encryptedDataKey: ", &quote(&data_key.key), "\n"]);
            content.extend(["  md5: ", &quote(&data_key.content_md5), "\n"]);
        }
    }
    content
}

/// A scalar of YAML in double quotes, on one line.
fn quote(value: &str) -> String {
    let mut quoted = String::from('"');
    for letter in value.chars() {
        let is_unprintable =
            letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}');
        match letter {
            '"' | '\\' => quoted.extend(['\\', letter]),
            _ if is_unprintable => quoted.push_str(&format!("\\u{:04x}", u32::from(letter))),
            _ => quoted.push(letter),
        }
    }
    quoted + "\""
}

fn write_old_metadata(configs: &[ArchivedConfig]) -> String {
    let mut content = String::new();
    for config in configs {
        let application = config.application.as_deref().unwrap_or_default();
        if !application.is_empty() && !application.contains(char::is_control) {
            content.extend([&*config.old_name(), "=", application, "\r\n"]);
        }
    }
    content
}
