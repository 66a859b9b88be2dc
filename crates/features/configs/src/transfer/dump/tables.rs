//! Collects the rows of the Nacos tables `config_info`, `tenant_info` and `config_tags_relation`.

use std::collections::{BTreeMap, BTreeSet};

use orana_catalog::NamespaceLabel;
use orana_wire::nacos::archive::MAX_CONFIGS;

use super::DumpError;
use super::postgresql::CopyRows;
use super::script::{ScriptReader, ScriptStatement};
use super::statement::{OnDuplicate, SqlValue, StatementHead, StatementParser};
use super::update::ConfigUpdater;

/// Nacos allows five tags per config. Nacos 3 may also store each config of `public` twice.
const MAX_ROWS: usize = 12 * MAX_CONFIGS;
/// `config_info` before Nacos 2.1 added `encrypted_data_key` at its end.
const NACOS_1_CONFIG_COLUMNS: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NacosTable {
    Configs,
    Tenants,
    Tags,
}

/// The unique key of `config_info`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowKey {
    /// The default namespace is empty in Nacos 1 and 2, and `public` in Nacos 3.
    pub(super) tenant: String,
    pub(super) group: String,
    pub(super) data_id: String,
}

/// A row of `config_info`. An attribute is `None` if the dump does not have its column.
#[derive(Debug)]
pub(super) struct ConfigRow {
    pub(super) line: usize,
    /// Only used to find the row of an `UPDATE`.
    pub(super) id: Option<String>,
    pub(super) content: Vec<u8>,
    pub(super) format: Option<String>,
    pub(super) application: Option<String>,
    pub(super) description: Option<String>,
    pub(super) usage: Option<String>,
    pub(super) effect: Option<String>,
    pub(super) schema: Option<String>,
    pub(super) encrypted_data_key: Option<String>,
}

/// A row of `tenant_info`.
#[derive(Debug)]
pub(super) struct TenantRow {
    pub(super) line: usize,
    pub(super) label: NamespaceLabel,
}

/// What the tables would hold after running the script.
#[derive(Debug, Default)]
pub(super) struct NacosTables {
    pub(super) configs: BTreeMap<RowKey, ConfigRow>,
    pub(super) tenants: BTreeMap<String, TenantRow>,
    pub(super) tags: BTreeMap<RowKey, Vec<String>>,
}

#[derive(Default)]
struct TableReader {
    tables: NacosTables,
    /// From `CREATE TABLE`.
    declared_columns: BTreeMap<NacosTable, Vec<String>>,
    filled: BTreeSet<NacosTable>,
    row_count: usize,
    updater: ConfigUpdater,
    /// From `USE` or `\connect`, in lowercase.
    current_database: Option<String>,
    /// The database of the configs so far, if the script names it.
    config_database: Option<String>,
}

/// The values of a row with the names of their columns.
struct NamedRow<'a> {
    line: usize,
    columns: &'a [String],
    values: Vec<SqlValue>,
}

impl NacosTable {
    fn named(name: &[u8]) -> Option<NacosTable> {
        match name.to_ascii_lowercase().as_slice() {
            b"config_info" => Some(NacosTable::Configs),
            b"tenant_info" => Some(NacosTable::Tenants),
            b"config_tags_relation" => Some(NacosTable::Tags),
            _ => None,
        }
    }

    /// The column order of the schema that ships with Nacos, for a dump that names no columns at all.
    fn standard_columns(self, value_count: usize) -> Vec<String> {
        let names = match self {
            NacosTable::Configs => {
                "id data_id group_id content md5 gmt_create gmt_modified src_user src_ip app_name tenant_id c_desc \
                 c_use effect type c_schema encrypted_data_key"
            }
            NacosTable::Tenants => "id kp tenant_id tenant_name tenant_desc create_source gmt_create gmt_modified",
            NacosTable::Tags => "id tag_name tag_type data_id group_id tenant_id nid",
        };
        let mut columns: Vec<String> = names.split(' ').map(str::to_owned).collect();
        if value_count == NACOS_1_CONFIG_COLUMNS {
            columns.truncate(value_count);
        }
        columns
    }
}

impl NacosTables {
    /// Reads a script. Statements that mention none of the three tables are only checked for session changes.
    pub(super) fn parse(script: &[u8]) -> Result<NacosTables, DumpError> {
        let mut statements = ScriptReader::new(script);
        let mut reader = TableReader::default();
        while let Some(statement) = statements.next_statement()? {
            reader.apply(&statement)?;
        }
        Ok(reader.tables)
    }

    fn insert(&mut self, table: NacosTable, row: &NamedRow<'_>, on_duplicate: OnDuplicate) -> Result<(), DumpError> {
        match table {
            NacosTable::Configs => {
                let key = row.key()?;
                if row.is_kept(self.configs.get(&key).map(|earlier| earlier.line), on_duplicate)? {
                    self.configs.insert(key, row.to_config()?);
                }
            }
            NacosTable::Tenants => {
                let id = row.required("tenant_id")?;
                if row.is_kept(self.tenants.get(&id).map(|earlier| earlier.line), on_duplicate)? {
                    self.tenants.insert(id, row.to_tenant()?);
                }
            }
            NacosTable::Tags => self.tags.entry(row.key()?).or_default().push(row.required("tag_name")?),
        }
        Ok(())
    }
}

impl TableReader {
    fn apply(&mut self, statement: &ScriptStatement<'_>) -> Result<(), DumpError> {
        self.track_session(statement)?;
        let mentioned: BTreeSet<NacosTable> = statement.words().filter_map(NacosTable::named).collect();
        if mentioned.is_empty() {
            return Ok(());
        }
        let mut parser = StatementParser::new(statement)?;
        match parser.head()? {
            StatementHead::CreateTable { table } => {
                if let Some(table) = NacosTable::named(table.as_bytes()) {
                    self.declared_columns.insert(table, parser.column_definitions()?);
                }
            }
            StatementHead::Insert { table, on_duplicate } => {
                if let Some(table) = NacosTable::named(table.as_bytes()) {
                    self.read_rows(table, on_duplicate, &mut parser)?;
                }
            }
            StatementHead::Copy { table } => {
                if let (Some(table), Some(rows)) = (NacosTable::named(table.as_bytes()), statement.copy_rows) {
                    self.copy_rows(table, rows, &mut parser)?;
                }
            }
            StatementHead::Other => {}
            // Dumps clear a table before they fill it.
            _ if mentioned.is_disjoint(&self.filled) => {}
            StatementHead::Update { table } if NacosTable::named(table.as_bytes()) == Some(NacosTable::Configs) => {
                self.check_database(&parser)?;
                self.updater
                    .apply(&mut self.tables.configs, parser.update_clauses()?, statement.line)?;
            }
            StatementHead::Update { .. } | StatementHead::Removal => {
                return Err(DumpError::unsupported(
                    statement.line,
                    "this statement changes rows that the file has inserted",
                ));
            }
        }
        parser.finish()
    }

    /// Handles statements that change the meaning of other statements.
    fn track_session(&mut self, statement: &ScriptStatement<'_>) -> Result<(), DumpError> {
        let has_word = |expected: &[u8]| statement.words().any(|word| word.eq_ignore_ascii_case(expected));
        let keyword = statement.words().next().unwrap_or_default().to_ascii_lowercase();
        match keyword.as_slice() {
            b"set" if has_word(b"standard_conforming_strings") && !has_word(b"on") => {
                let reason = "`standard_conforming_strings` must be `on`; change that setting and dump again";
                Err(DumpError::new(statement.line, reason))
            }
            b"set" if has_word(b"sql_mode") && mentions_no_backslash_escapes(statement) => Err(DumpError::unsupported(
                statement.line,
                "`NO_BACKSLASH_ESCAPES` is not supported",
            )),
            b"rollback" if !self.filled.is_empty() => Err(DumpError::unsupported(
                statement.line,
                "`ROLLBACK` may discard rows that the file has inserted",
            )),
            b"use" | b"connect" => {
                let outline = String::from_utf8_lossy(&statement.outline).replace('`', " ");
                self.current_database = outline.split_whitespace().last().map(str::to_lowercase);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Keeps the configs of two Nacos installations from being merged. `parser` has just read the table name.
    fn check_database(&mut self, parser: &StatementParser<'_>) -> Result<(), DumpError> {
        let Some(database) = parser.database(self.current_database.as_deref()) else {
            return Ok(());
        };
        if *self.config_database.get_or_insert_with(|| database.clone()) != database {
            let reason = "the file has configs from more than one database; dump each database separately";
            return Err(DumpError::new(parser.line(), reason));
        }
        Ok(())
    }

    /// `parser` has just read the name of a table that gets rows.
    fn start_filling(&mut self, table: NacosTable, parser: &StatementParser<'_>) -> Result<(), DumpError> {
        self.filled.insert(table);
        match table {
            NacosTable::Configs => self.check_database(parser),
            NacosTable::Tenants | NacosTable::Tags => Ok(()),
        }
    }

    fn read_rows(
        &mut self,
        table: NacosTable,
        on_duplicate: OnDuplicate,
        parser: &mut StatementParser<'_>,
    ) -> Result<(), DumpError> {
        self.start_filling(table, parser)?;
        let listed = parser.insert_columns()?;
        let mut columns = listed.or_else(|| self.declared_columns.get(&table).cloned());
        loop {
            let line = parser.line();
            let values = parser.row()?;
            let columns = columns.get_or_insert_with(|| table.standard_columns(values.len()));
            self.add_row(table, &NamedRow { line, columns, values }, on_duplicate)?;
            if !parser.has_another_row()? {
                return Ok(());
            }
        }
    }

    fn copy_rows(
        &mut self,
        table: NacosTable,
        rows: CopyRows<'_>,
        parser: &mut StatementParser<'_>,
    ) -> Result<(), DumpError> {
        self.start_filling(table, parser)?;
        let columns = &parser.copy_columns()?;
        for (line, values) in rows.iter() {
            // One surplus value is enough to reject a line of millions of tabs.
            let values = values.take(columns.len() + 1).map(SqlValue::Text).collect();
            self.add_row(table, &NamedRow { line, columns, values }, OnDuplicate::Fail)?;
        }
        Ok(())
    }

    fn add_row(&mut self, table: NacosTable, row: &NamedRow<'_>, on_duplicate: OnDuplicate) -> Result<(), DumpError> {
        if row.values.len() != row.columns.len() {
            let reason = format!(
                "the row has {} values for {} columns",
                row.values.len(),
                row.columns.len()
            );
            return Err(DumpError::new(row.line, reason));
        }
        self.row_count += 1;
        if self.row_count > MAX_ROWS {
            return Err(DumpError::new(
                row.line,
                format!("more than {MAX_ROWS} rows; split the dump"),
            ));
        }
        self.tables.insert(table, row, on_duplicate)
    }
}

impl NamedRow<'_> {
    fn key(&self) -> Result<RowKey, DumpError> {
        Ok(RowKey {
            tenant: self.text("tenant_id")?.unwrap_or_default(),
            group: self.required("group_id")?,
            data_id: self.required("data_id")?,
        })
    }

    /// Ignores `md5`: projects edit their dumps by hand and leave the old checksum in place.
    fn to_config(&self) -> Result<ConfigRow, DumpError> {
        let content = match self.value("content") {
            Some(SqlValue::Binary(bytes)) => bytes.clone(),
            // Nacos serves UTF-8 whatever the encoding of the dump is, so other bytes would garble the content.
            _ => self.required("content")?.into_bytes(),
        };
        Ok(ConfigRow {
            line: self.line,
            // The ID may be an expression such as `DEFAULT`.
            id: self.text("id").unwrap_or_default(),
            content,
            format: self.text("type")?.filter(|format| !format.is_empty()),
            application: self.text("app_name")?,
            description: self.text("c_desc")?,
            usage: self.text("c_use")?,
            effect: self.text("effect")?,
            schema: self.text("c_schema")?,
            encrypted_data_key: self.text("encrypted_data_key")?,
        })
    }

    fn to_tenant(&self) -> Result<TenantRow, DumpError> {
        let label = NamespaceLabel {
            name: self.text("tenant_name")?.unwrap_or_default().trim().to_owned(),
            description: self.text("tenant_desc")?.unwrap_or_default().trim().to_owned(),
        };
        Ok(TenantRow { line: self.line, label })
    }

    /// `earlier_line` is the line of a row with the same key.
    fn is_kept(&self, earlier_line: Option<usize>, on_duplicate: OnDuplicate) -> Result<bool, DumpError> {
        match (earlier_line, on_duplicate) {
            (None, _) | (_, OnDuplicate::Replace) => Ok(true),
            (Some(_), OnDuplicate::Ignore) => Ok(false),
            (Some(earlier), OnDuplicate::Fail) => {
                let reason = format!("duplicate of the row on line {earlier}; remove one of them");
                Err(DumpError::new(self.line, reason))
            }
        }
    }

    fn value(&self, column: &str) -> Option<&SqlValue> {
        self.values.get(self.columns.iter().position(|name| name == column)?)
    }

    fn text(&self, column: &str) -> Result<Option<String>, DumpError> {
        let problem = match self.value(column) {
            None => return Ok(None),
            Some(SqlValue::Text(bytes) | SqlValue::Binary(bytes)) => match str::from_utf8(bytes) {
                Ok(content) => return Ok(Some(content.to_owned())),
                Err(_) => "is not UTF-8; convert the file, for example with `iconv -f GBK -t UTF-8`",
            },
            Some(SqlValue::Expression) => "is an expression; replace it with a quoted string",
        };
        Err(DumpError::new(self.line, format!("`{column}` {problem}")))
    }

    fn required(&self, column: &str) -> Result<String, DumpError> {
        let missing = || DumpError::new(self.line, format!("the column `{column}` is missing"));
        self.text(column)?.ok_or_else(missing)
    }
}

fn mentions_no_backslash_escapes(statement: &ScriptStatement<'_>) -> bool {
    const MODE: &[u8] = b"NO_BACKSLASH_ESCAPES";
    let has_mode = |text: &[u8]| text.windows(MODE.len()).any(|word| word.eq_ignore_ascii_case(MODE));
    has_mode(&statement.outline) || statement.literals.iter().copied().any(has_mode)
}
