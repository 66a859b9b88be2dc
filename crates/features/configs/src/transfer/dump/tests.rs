//! The styles of common dump tools, MySQL's literals, and malformed files.

use super::*;

const INSERT: &str = "INSERT INTO config_info (tenant_id, group_id, data_id, content) VALUES";
/// The 16 values of a row of Nacos 1.
const VALUES: &str =
    r"7,'a.yml','G','a: 1\n','stale',NOW(),'2024-01-01',NULL,'::1','','dev',NULL,NULL,NULL,'yaml',NULL";

fn only_content(script: impl AsRef<[u8]>) -> Vec<u8> {
    let mut tables = NacosTables::parse(script.as_ref()).unwrap();
    assert_eq!(tables.configs.len(), 1);
    tables.configs.pop_first().unwrap().1.content
}

fn ids(script: &str, target: Option<&str>) -> Vec<String> {
    let target = target.map(NamespaceId::from_stored);
    let configs = to_input(script.as_bytes(), target.as_ref()).unwrap().configs;
    configs.iter().map(|config| config.id.to_string()).collect()
}

fn error_of(script: impl AsRef<[u8]>) -> String {
    to_input(script.as_ref(), None).map(drop).unwrap_err().to_string()
}

fn styles() -> Vec<String> {
    vec![
        // mysqldump without table definitions, from Nacos 1 and from Nacos 2 or 3.
        format!(
            "/*!40101 SET NAMES utf8 */;\nLOCK TABLES `config_info` WRITE;\nINSERT INTO `config_info` VALUES ({VALUES});"
        ),
        format!("/*M!999999\\- sandbox */\n--\n-- it's data\n--\nINSERT INTO `config_info` VALUES\n({VALUES},'');"),
        // Navicat on Windows, with a column order of its own.
        "\u{feff}DROP TABLE IF EXISTS `config_info`;\r\nCREATE TABLE `config_info`  (\r\n\
         `content` longtext CHARACTER SET utf8 NOT NULL COMMENT 'a, (b;',\r\n`tenant_id` varchar(128),\r\n\
         `key` decimal(4, 2), `data_id` text, group_id text,\r\nUNIQUE INDEX `u`(`data_id`, `group_id`) USING BTREE\r\n\
         ) ENGINE = InnoDB ROW_FORMAT = Dynamic;\r\nBEGIN;\r\n\
         INSERT INTO `config_info` VALUES ('a: 1\\n', 'dev', -1, 'a.yml', 'G');\r\nCOMMIT;\r\n"
            .to_owned(),
        // Only one of the databases has configs.
        format!(
            "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'; USE `my-db`; INSERT INTO config_info VALUES ({VALUES});\
             USE shop; REPLACE INTO `my-db`.config_info VALUES ({VALUES});"
        ),
        // DBeaver qualifies the table and keeps line breaks.
        "INSERT INTO `my-db`.CONFIG_INFO (DATA_ID,group_id,content,tenant_id) VALUES\n\t('a.yml','G','a: 1\n','dev')"
            .to_owned(),
        format!(
            "# it's unrelated\nFROB {{ 'config_info;' }};\nDELIMITER $$\nCREATE PROCEDURE p() BEGIN SELECT 1; END$$\n\
             DELIMITER ;\nINSERT INTO his_config_info VALUES (1);DELETE FROM config_info;insert config_info value ({VALUES});"
        ),
        format!("{INSERT} ('dev','G','a.yml','old'); REPLACE INTO config_info VALUES ({VALUES});"),
        format!(
            "{INSERT} ('dev','G','a.yml','a: 1\\n'); INSERT IGNORE INTO config_info VALUES ({});",
            VALUES.replace("a: 1", "b")
        ),
    ]
}

#[test]
fn every_dump_style_yields_the_same_config() {
    for script in styles() {
        assert!(is_dump(script.as_bytes()));
        assert_eq!(ids(&script, None), ["dev/G/a.yml"], "{script}");
        assert_eq!(only_content(&script), b"a: 1\n", "{script}");
    }
}

#[test]
fn a_corrupt_dump_never_panics_and_a_truncated_one_never_yields_partial_content() {
    for script in styles() {
        for position in 0..script.len() {
            let truncated = NacosTables::parse(&script.as_bytes()[..position]).unwrap_or_default();
            for row in truncated.configs.values() {
                assert!(row.content == b"a: 1\n" || row.content == b"old");
            }
            for byte in b"'\"`\\(),;\xff" {
                let mut corrupt = script.clone().into_bytes();
                corrupt[position] = *byte;
                let _ = to_input(&corrupt, None);
            }
        }
    }
}

/// One database, as `pg_dump` 15 writes it by default, with `--column-inserts --clean --create --if-exists`, and with
/// `--data-only --disable-triggers --rows-per-insert=10 --on-conflict-do-nothing --quote-all-identifiers`.
const PG_DUMPS: [&str; 3] = [
    include_str!("samples/pg_dump.sql"),
    include_str!("samples/pg_dump_column_inserts.sql"),
    include_str!("samples/pg_dump_inserts.sql"),
];

#[test]
fn every_format_of_pg_dump_yields_the_same_tables() {
    let from_windows = PG_DUMPS[0].replace('\n', "\r\n");
    for script in PG_DUMPS.into_iter().chain([from_windows.as_str()]) {
        assert_eq!(ids(script, None), ["public/G/b", "dev/G/a.yml"]);
        let mut tables = NacosTables::parse(script.as_bytes()).unwrap();
        let (key, row) = tables.configs.pop_last().unwrap();
        let content = "# it's \"你好\";\n\tdir: C:\\new\\\n\\.\n\\N $$ -- \\";
        assert_eq!(str::from_utf8(&row.content), Ok(content));
        assert_eq!(row.format.as_deref(), Some("yaml"));
        assert_eq!(row.encrypted_data_key.as_deref(), Some(""));
        assert_eq!(tables.tags[&key], ["core"]);
        assert_eq!(tables.tenants["dev"].label.name, "Development");
    }
}

#[test]
fn a_truncated_pg_dump_never_yields_partial_content() {
    for script in PG_DUMPS {
        for position in (0..script.len()).step_by(13) {
            let truncated = NacosTables::parse(&script.as_bytes()[..position]).unwrap_or_default();
            for row in truncated.configs.values() {
                assert!(row.content == b"b" || row.content.ends_with(br"-- \"));
            }
        }
    }
}

#[test]
fn the_dialect_decides_whether_a_backslash_is_an_escape() {
    for (start, expected) in [
        (r#"INSERT INTO "public"."config_info""#, r"a\nb"),
        ("INSERT INTO public.config_info", r"a\nb"),
        ("SET standard_conforming_strings = on; INSERT INTO config_info", r"a\nb"),
        ("INSERT INTO config_info", "a\nb"),
        (
            "INSERT INTO notes VALUES ('\nCOPY a;'); INSERT INTO config_info",
            "a\nb",
        ),
    ] {
        let script = format!(r"{start} (group_id, data_id, content) VALUES ('G', 'a', 'a\nb');");
        assert_eq!(only_content(script), expected.as_bytes(), "{start}");
    }
}

#[test]
fn a_postgresql_file_that_cannot_be_imported_says_why() {
    let copy = "COPY public.config_info (group_id, data_id, content) FROM stdin;\nG\ta\tb\n";
    for (script, reason) in [
        ("PGDMP config_info".to_owned(), "pg_restore"),
        (
            format!("{copy}\\.\n{copy}G\tb\n\\."),
            "line 5 of the SQL dump: duplicate",
        ),
        (
            format!("{copy}G\tb\n\\."),
            "line 3 of the SQL dump: the row has 2 values",
        ),
        (
            format!("\\connect a\n{copy}\\.\n\\connect b\n{copy}\\."),
            "more than one database",
        ),
    ] {
        let error = error_of(script);
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn literals_are_decoded_as_in_mysql() {
    for (literal, expected) in [
        (r#"'\0\b\n\r\t\Z\\\'\"'"#, &b"\0\x08\n\r\t\x1a\\'\""[..]),
        (r"'\a\f\%\_'", br"af\%\_"),
        (r#"'it''s ""'"#, br#"it's """#),
        (r#""a ""b"" ''""#, br#"a "b" ''"#),
        ("'; -- /* #\r\n'", b"; -- /* #\r\n"),
        ("_utf8mb4'你好😀'", "你好😀".as_bytes()),
        ("N'a'", b"a"),
        ("0x613aFF", b"a:\xff"),
        ("_binary X'c4e3'", b"\xc4\xe3"),
        ("12", b"12"),
    ] {
        assert_eq!(
            only_content(format!("{INSERT} ('','G','a',{literal});")),
            expected,
            "{literal}"
        );
    }
}

#[test]
fn an_update_changes_the_content_of_its_row() {
    let script = |set: &str| {
        format!(
            "INSERT INTO config_info VALUES ({VALUES}); UPDATE `config_info` SET {set} WHERE id = 7 AND group_id = 'G';"
        )
    };
    for (set, expected) in [
        ("content = 'b', md5 = MD5(content)", "b"),
        (r"content = REPLACE(`content`, '1\n', '2'), md5 = 'x'", "a: 2"),
        ("content = REPLACE(content, '', 'x')", "a: 1\n"),
    ] {
        assert_eq!(only_content(script(set)), expected.as_bytes(), "{set}");
    }
    let growth = format!("content = REPLACE(content, 'a', '{}')", "a".repeat(10_000));
    assert!(error_of(script(&format!("{growth}, {growth}"))).contains("too large"));
}

#[test]
fn an_error_names_its_line() {
    for (fourth_line, reason) in [
        (",('','G','b','cut off", "never closed"),
        (";/* cut off", "never closed"),
        (",('','G','b'\n", "expected `,` or `)`"),
        (",('','G','b');", "3 values for 4 columns"),
        ("('','G','b','c');", "expected `,` or `;`"),
        (",('','G','b',0x1g);", "a valid value"),
        (",('','G','b',CONCAT('a','b'));", "is an expression"),
        (",('','G','b',_gbk 0xc4e3);", "is an expression"),
        (",('','G','a','again');", "row on line 2"),
        (",('a b','G','b','c');", "letters, digits"),
        (";DELETE FROM config_info;", "changes rows"),
        (";UPDATE config_info SET content='x' WHERE id=9;", "select one row"),
        (
            ";UPDATE config_info SET content='x' WHERE data_id='a' OR 1;",
            "expected `SET",
        ),
        (
            ";UPDATE config_info SET tenant_id='x' WHERE data_id='a';",
            "can only set",
        ),
        (";SET standard_conforming_strings = off;", "must be `on`"),
        (";COPY config_info (data_id) FROM stdin;\na\n", "file is complete"),
        (";COPY config_info (data_id) FROM stdin CSV;\n\\.", "`FROM stdin;`"),
        (
            r#";INSERT INTO "config_info" (group_id,data_id,content) VALUES (1,2,E'\'');"#,
            "is an expression",
        ),
        (
            ";SET @@SESSION.SQL_MODE = 'ANSI,no_backslash_escapes';",
            "NO_BACKSLASH_ESCAPES",
        ),
        (";SET sql_mode = NO_BACKSLASH_ESCAPES;", "NO_BACKSLASH_ESCAPES"),
        (";rollback;", "`ROLLBACK`"),
        (
            ";USE a; INSERT config_info (group_id,data_id,content) VALUES (1,2,3); USE `b`; INSERT config_info",
            "more than one database",
        ),
        (
            ";INSERT a.config_info (group_id,data_id,content) VALUES (1,2,3); INSERT b.config_info",
            "more than one database",
        ),
        (";INSRT INTO config_info VALUES (1);", "typo"),
        (
            ";LOCK TABLES users WRITE INSERT INTO config_info VALUES (1);",
            "`;` before",
        ),
        (";INSERT INTO config_info SELECT * FROM old;", "`VALUES`"),
        (
            ";INSERT INTO config_info (data_id) VALUES ('b');",
            "`group_id` is missing",
        ),
    ] {
        let error = error_of(format!("-- first\r\n{INSERT} ('','G','a','two\nlines')\n{fourth_line}"));
        assert!(
            error.contains("line 4 of") && error.contains(reason),
            "{fourth_line}: {error}"
        );
    }
}

#[test]
fn other_encodings_are_rejected_only_where_they_would_be_stored() {
    let script = |content: &[u8]| {
        let unrelated = b"-- \xc4\xe3\nINSERT INTO files VALUES ('\xff');\n";
        [&unrelated[..], INSERT.as_bytes(), b"('','G','a','", content, b"');"].concat()
    };
    assert_eq!(only_content(script(b"a")), b"a");
    assert!(error_of(script(b"\xc4\xe3")).contains("line 3 of the SQL dump: `content` is not UTF-8"));
    assert!(error_of(b"\xff\xfeI\0").contains("UTF-16"));
}

#[test]
fn a_target_namespace_confines_the_import() {
    let one = format!("{INSERT} ('','G','a','c')");
    let two = format!("{one}, ('dev','G','b','c')");
    assert_eq!(ids(&two, None), ["public/G/a", "dev/G/b"]);
    assert_eq!(ids(&two, Some("public")), ["public/G/a"]);
    assert_eq!(ids(&two, Some("dev")), ["dev/G/b"]);
    assert_eq!(ids(&one, Some("test")), ["test/G/a"]);
    assert!(to_input(two.as_bytes(), Some(&NamespaceId::from_stored("test"))).is_err());
}

#[test]
fn the_tenant_public_supersedes_the_empty_tenant() {
    for (old, reported) in [("new", 0), ("old", 1)] {
        let script = format!("{INSERT} ('public','G','a','new'), (NULL,'G','a','{old}')");
        let mut tables = NacosTables::parse(script.as_bytes()).unwrap();
        assert_eq!(remove_superseded(&mut tables).len(), reported);
        assert!(tables.configs.values().map(|row| &row.content).eq([b"new"]));
    }
}

#[test]
fn a_row_with_an_invalid_name_is_skipped() {
    let script = format!("{INSERT} ('','G','a','c'), ('','..','a','c'), ('','G','b/c','c')");
    let input = to_input(script.as_bytes(), None).unwrap();
    assert_eq!(input.configs.len(), 1);
    assert!(
        input
            .skipped
            .iter()
            .map(|row| &row.path)
            .eq(["public/../a", "public/G/b/c"])
    );
}

#[test]
fn sizes_are_bounded() {
    let rows = |count: usize| {
        let rows = (0..count).map(|number| format!("({},'')", VALUES.replace("a.yml", &number.to_string())));
        format!("INSERT INTO config_info VALUES {}", Vec::from_iter(rows).join(",\n"))
    };
    assert_eq!(ids(&rows(MAX_CONFIGS), None).len(), MAX_CONFIGS);
    for (script, reason) in [
        (rows(MAX_CONFIGS + 1), "is limited to"),
        (" ".repeat(MAX_IMPORT_FILE_BYTES + 1), "is limited to"),
        (format!("{INSERT} {}", ",".repeat(1 << 20)), "too long"),
        (format!("{INSERT} {}", "(".repeat(100_000)), "expected"),
        ("CREATE TABLE config_info (id int);".to_owned(), "no configs"),
    ] {
        assert!(error_of(script).contains(reason), "{reason}");
    }
}
