//! Parses `CREATE TABLE`, `INSERT`, `COPY` and simple forms of `UPDATE`. Knows nothing about the tables of Nacos.
//!
//! It uses the building blocks of `sqlparser` rather than its syntax tree. Column types and table options then cannot
//! fail an import, and no nesting of expressions in an uploaded file can overflow the stack.

use sqlparser::dialect::{MySqlDialect, PostgreSqlDialect};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, Tokenizer};

use super::DumpError;
use super::script::{Dialect, ScriptStatement, decode_hex, decode_string};

/// An item of `CREATE TABLE` that starts with one of these is not a column.
const CONSTRAINT_KEYWORDS: [Keyword; 8] = [
    Keyword::PRIMARY,
    Keyword::UNIQUE,
    Keyword::KEY,
    Keyword::INDEX,
    Keyword::CONSTRAINT,
    Keyword::FOREIGN,
    Keyword::FULLTEXT,
    Keyword::CHECK,
];
/// What may precede a literal without changing its bytes.
const INTRODUCERS: [&str; 4] = ["_binary", "_utf8", "_utf8mb3", "_utf8mb4"];

/// One value of a row.
pub(super) enum SqlValue {
    /// A quoted string or a number, in the encoding of the file. `NULL` is empty, which is how Nacos treats it.
    Text(Vec<u8>),
    /// A hex literal, whose bytes do not depend on the encoding of the file.
    Binary(Vec<u8>),
    /// Anything that would have to be evaluated, such as `NOW()`.
    Expression,
}

/// What happens to a row whose key was inserted before.
#[derive(Clone, Copy)]
pub(super) enum OnDuplicate {
    Fail,
    Ignore,
    Replace,
}

/// The start of a statement. Table names are in lowercase, without their database.
pub(super) enum StatementHead {
    CreateTable {
        table: String,
    },
    Insert {
        table: String,
        on_duplicate: OnDuplicate,
    },
    Copy {
        table: String,
    },
    Update {
        table: String,
    },
    /// Removes rows.
    Removal,
    /// Has no effect on rows.
    Other,
}

/// What `UPDATE` assigns to a column.
pub(super) enum NewValue {
    Literal(String),
    /// `REPLACE(column, 'from', 'to')`.
    Replace {
        column: String,
        from: String,
        to: String,
    },
    /// Any other expression.
    Other,
}

/// `SET column = value, … WHERE column = literal AND …`, as pairs that start with the column.
#[derive(Default)]
pub(super) struct UpdateClauses {
    pub(super) assignments: Vec<(String, NewValue)>,
    pub(super) conditions: Vec<(String, String)>,
}

/// Parses one statement from left to right, starting with [`StatementParser::head`].
pub(super) struct StatementParser<'a> {
    source: &'a ScriptStatement<'a>,
    parser: Parser<'static>,
    qualifier: Option<String>,
}

impl<'a> StatementParser<'a> {
    pub(super) fn new(source: &'a ScriptStatement<'a>) -> Result<StatementParser<'a>, DumpError> {
        if source.is_truncated() {
            let reason = "this statement is too long; create the dump with `--skip-extended-insert`";
            return Err(DumpError::new(source.line, reason));
        }
        // The outline has no values, so nothing that is stored passes through this conversion.
        let outline = String::from_utf8_lossy(&source.outline);
        let dialect: &dyn sqlparser::dialect::Dialect = match source.dialect {
            Dialect::MySql => &MySqlDialect {},
            Dialect::PostgreSql => &PostgreSqlDialect {},
        };
        let tokens = Tokenizer::new(dialect, &outline).tokenize_with_location();
        let tokens = tokens.map_err(|error| DumpError::new(file_line(source, error.location.line), error.message))?;
        let parser = Parser::new(dialect).with_tokens_with_locations(tokens);
        Ok(StatementParser {
            source,
            parser,
            qualifier: None,
        })
    }

    /// The line of the next token, or the last line of the statement at its end.
    pub(super) fn line(&self) -> usize {
        let next = self.parser.peek_token_ref();
        if next.token == Token::EOF {
            let outline = self.source.outline.trim_ascii_end();
            return self.source.line + outline.iter().filter(|byte| **byte == b'\n').count();
        }
        file_line(self.source, next.span.start.line)
    }

    pub(super) fn head(&mut self) -> Result<StatementHead, DumpError> {
        if self.parser.parse_keywords(&[Keyword::CREATE, Keyword::TABLE]) {
            let _ = self
                .parser
                .parse_keywords(&[Keyword::IF, Keyword::NOT, Keyword::EXISTS]);
            let table = self.name()?;
            return Ok(StatementHead::CreateTable { table });
        }
        let on_duplicate = match self.name()?.as_str() {
            "insert" if self.parser.parse_keyword(Keyword::IGNORE) => OnDuplicate::Ignore,
            "insert" => OnDuplicate::Fail,
            "replace" => OnDuplicate::Replace,
            "copy" => return Ok(StatementHead::Copy { table: self.name()? }),
            "update" => return Ok(StatementHead::Update { table: self.name()? }),
            "delete" | "truncate" | "drop" => return Ok(StatementHead::Removal),
            "alter" | "analyze" | "comment" | "create" | "grant" | "lock" | "optimize" | "revoke" | "select" => {
                return Ok(StatementHead::Other);
            }
            _ => {
                let reason = "unsupported statement for a Nacos table; check for a typo or a missing `;`";
                return Err(DumpError::new(self.source.line, reason));
            }
        };
        let _ = self.parser.parse_keyword(Keyword::INTO);
        let table = self.name()?;
        Ok(StatementHead::Insert { table, on_duplicate })
    }

    /// Identifies the database of the most recent name, given the `current` one of the session. A qualifier, such as
    /// `nacos` in `nacos.config_info`, is a database in MySQL, and a schema inside the current database in PostgreSQL.
    pub(super) fn database(&self, current: Option<&str>) -> Option<String> {
        let qualifier = self.qualifier.as_deref();
        match self.source.dialect {
            Dialect::MySql => qualifier.or(current).map(str::to_owned),
            Dialect::PostgreSql => Some(format!(
                "{}.{}",
                current.unwrap_or_default(),
                qualifier.unwrap_or("public")
            )),
        }
    }

    /// The column names of a `CREATE TABLE`, in lowercase.
    pub(super) fn column_definitions(&mut self) -> Result<Vec<String>, DumpError> {
        let items = self.list(|this| {
            let column = match this.parser.parse_one_of_keywords(&CONSTRAINT_KEYWORDS) {
                Some(_) => None,
                None => Some(this.name()?),
            };
            this.skip_item();
            Ok(column)
        })?;
        Ok(items.into_iter().flatten().collect())
    }

    /// The column list of an `INSERT`, if it has one. Also consumes `VALUES`.
    pub(super) fn insert_columns(&mut self) -> Result<Option<Vec<String>>, DumpError> {
        let columns = match self.peek() {
            Token::LParen => Some(self.list(Self::name)?),
            _ => None,
        };
        // `pg_dump` writes `OVERRIDING SYSTEM VALUE` for a table with an identity column.
        if matches!(self.peek(), Token::Word(word) if word.value.eq_ignore_ascii_case("overriding")) {
            self.parser.advance_token();
            let _ = self.parser.parse_keywords(&[Keyword::SYSTEM, Keyword::VALUE]);
        }
        match self.parser.parse_one_of_keywords(&[Keyword::VALUES, Keyword::VALUE]) {
            Some(_) => Ok(columns),
            None => Err(self.expected("`VALUES`")),
        }
    }

    /// The column list of a `COPY`. Options are rejected, because they would change the format of the rows.
    pub(super) fn copy_columns(&mut self) -> Result<Vec<String>, DumpError> {
        let columns = self.list(Self::name)?;
        if self.parser.parse_keywords(&[Keyword::FROM, Keyword::STDIN]) && *self.peek() == Token::EOF {
            return Ok(columns);
        }
        Err(self.expected("`FROM stdin;`"))
    }

    pub(super) fn row(&mut self) -> Result<Vec<SqlValue>, DumpError> {
        self.list(Self::value)
    }

    /// Consumes the comma after a row. Returns false at the end of the statement.
    pub(super) fn has_another_row(&mut self) -> Result<bool, DumpError> {
        // `pg_dump` adds this on request. The rows of its dumps never conflict with each other.
        let _ = self
            .parser
            .parse_keywords(&[Keyword::ON, Keyword::CONFLICT, Keyword::DO, Keyword::NOTHING]);
        if *self.peek() == Token::EOF {
            return Ok(false);
        }
        self.consume(&Token::Comma, "`,` or `;` after the row")?;
        Ok(true)
    }

    /// The rest of an `UPDATE`.
    pub(super) fn update_clauses(&mut self) -> Result<UpdateClauses, DumpError> {
        let mut clauses = UpdateClauses::default();
        let mut has_more = self.parser.parse_keyword(Keyword::SET);
        while has_more {
            let column = self.name()?;
            self.consume(&Token::Eq, "`=`")?;
            clauses.assignments.push((column, self.new_value()?));
            has_more = self.parser.consume_token(&Token::Comma);
        }
        has_more = self.parser.parse_keyword(Keyword::WHERE);
        while has_more {
            let column = self.name()?;
            self.consume(&Token::Eq, "`=`, the only supported comparison")?;
            clauses.conditions.push((column, self.literal()?));
            has_more = self.parser.parse_keyword(Keyword::AND);
        }
        if clauses.conditions.is_empty() || *self.peek() != Token::EOF {
            return Err(DumpError::unsupported(
                self.line(),
                "expected `SET … WHERE column = value AND …;`",
            ));
        }
        Ok(clauses)
    }

    /// Skips the rest. Fails if a missing semicolon has made an `INSERT` part of it, whose rows would be lost.
    pub(super) fn finish(mut self) -> Result<(), DumpError> {
        while *self.peek() != Token::EOF {
            if self.parser.peek_keyword(Keyword::INTO) {
                return Err(self.expected("a plain `INSERT INTO`, with a `;` before it"));
            }
            self.parser.advance_token();
        }
        Ok(())
    }

    fn new_value(&mut self) -> Result<NewValue, DumpError> {
        if matches!(self.peek(), Token::SingleQuotedString(_)) {
            return self.literal().map(NewValue::Literal);
        }
        if !self.parser.parse_keyword(Keyword::REPLACE) {
            self.skip_item();
            return Ok(NewValue::Other);
        }
        self.consume(&Token::LParen, "`(`")?;
        let column = self.name()?;
        self.consume(&Token::Comma, "`,` after a column name")?;
        let from = self.literal()?;
        self.consume(&Token::Comma, "`,`")?;
        let to = self.literal()?;
        self.consume(&Token::RParen, "`)`")?;
        Ok(NewValue::Replace { column, from, to })
    }

    fn literal(&mut self) -> Result<String, DumpError> {
        if !self.parser.peek_keyword(Keyword::NULL)
            && let SqlValue::Text(bytes) = self.value()?
            && let Ok(content) = String::from_utf8(bytes)
        {
            return Ok(content);
        }
        Err(self.expected("a number or a UTF-8 string"))
    }

    fn value(&mut self) -> Result<SqlValue, DumpError> {
        if matches!(self.peek(), Token::Word(word) if INTRODUCERS.contains(&word.value.to_lowercase().as_str())) {
            self.parser.advance_token();
        }
        let literal = |index: &str| self.source.literals.get(index.parse::<usize>().ok()?).copied();
        let value = match self.peek() {
            Token::SingleQuotedString(index) | Token::NationalStringLiteral(index) => literal(index)
                .and_then(|literal| decode_string(literal, self.source.dialect))
                .map(SqlValue::Text),
            Token::HexStringLiteral(index) => literal(index).and_then(decode_hex).map(SqlValue::Binary),
            Token::Number(digits, _) => Some(SqlValue::Text(digits.clone().into_bytes())),
            Token::Word(word) if word.keyword == Keyword::NULL => Some(SqlValue::Text(Vec::new())),
            Token::Comma | Token::RParen | Token::EOF => None,
            _ => {
                self.skip_item();
                return Ok(SqlValue::Expression);
            }
        };
        let value = value.ok_or_else(|| self.expected("a valid value"))?;
        self.parser.advance_token();
        Ok(value)
    }

    /// The last part of a name such as `nacos.config_info`, in lowercase.
    fn name(&mut self) -> Result<String, DumpError> {
        self.qualifier = None;
        loop {
            let Token::Word(word) = self.peek() else {
                return Err(self.expected("a name"));
            };
            let name = word.value.to_lowercase();
            self.parser.advance_token();
            if !self.parser.consume_token(&Token::Period) {
                return Ok(name);
            }
            self.qualifier = Some(name);
        }
    }

    /// `(ITEM, ITEM, …)`.
    fn list<T>(&mut self, item: fn(&mut Self) -> Result<T, DumpError>) -> Result<Vec<T>, DumpError> {
        self.consume(&Token::LParen, "`(`")?;
        let mut items = vec![item(self)?];
        while self.parser.consume_token(&Token::Comma) {
            items.push(item(self)?);
        }
        self.consume(&Token::RParen, "`,` or `)`")?;
        Ok(items)
    }

    /// Advances to the end of the current item of a list.
    fn skip_item(&mut self) {
        let mut depth = 0_usize;
        loop {
            match self.peek() {
                Token::EOF => return,
                Token::Comma | Token::RParen if depth == 0 => return,
                Token::Word(word) if depth == 0 && word.keyword == Keyword::WHERE => return,
                Token::LParen => depth += 1,
                Token::RParen => depth -= 1,
                _ => {}
            }
            self.parser.advance_token();
        }
    }

    fn peek(&self) -> &Token {
        &self.parser.peek_token_ref().token
    }

    fn consume(&mut self, token: &Token, description: &str) -> Result<(), DumpError> {
        if self.parser.consume_token(token) {
            return Ok(());
        }
        Err(self.expected(description))
    }

    /// Does not quote what was found instead: after a stray quote, that could be a password.
    fn expected(&self, description: &str) -> DumpError {
        DumpError::new(self.line(), format!("expected {description}"))
    }
}

fn file_line(source: &ScriptStatement<'_>, outline_line: u64) -> usize {
    source.line + outline_line.saturating_sub(1) as usize
}
