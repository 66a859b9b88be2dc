//! A comparison with SnakeYAML, and malicious texts.

use super::*;

fn read(text: &str) -> YamlDocument {
    parse(text).unwrap_or_else(|error| panic!("{error} in {text:?}"))
}

fn rejected(text: &str) -> YamlError {
    match parse(text) {
        Ok(document) => panic!("{document:?}"),
        Err(error) => error,
    }
}

fn scalar(node: &YamlNode) -> &YamlScalar {
    match &node.value {
        YamlValue::Scalar(scalar) => scalar,
        other => panic!("{other:?}"),
    }
}

#[test]
fn plain_scalars_have_the_same_meaning_as_in_snakeyaml() {
    let mut seen = 0;
    for line in include_str!("../golden/scalars.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let (written, wanted) = line.split_once('\t').unwrap();
        let text = format!("k: {written}");
        seen += 1;
        // `<<` is rejected as a key. As a value it is a text here.
        if wanted == "ERR" && written != "<<" {
            rejected(&text);
            continue;
        }
        if written == "<<" {
            continue;
        }
        let document = read(&text);
        let scalar = scalar(document.root.get("k").unwrap());
        let class = match scalar {
            YamlScalar::Null => "Null",
            YamlScalar::Boolean(_) => "Boolean",
            YamlScalar::Integer(_) => "Integer",
            YamlScalar::Float(_) => "Double",
            YamlScalar::Timestamp(_) => "Date",
            YamlScalar::Text(_) => "String",
        };
        let shown = match scalar.to_text() {
            Some(text) => format!("{class}\t{text}"),
            None => class.to_owned(),
        };
        assert_eq!(shown, wanted.replace("BigInteger", "Integer"), "of {written:?}");
    }
    assert!(seen > 60);
}

#[test]
fn every_node_has_its_line_and_column() {
    let document = read("a: 1\nlist:\n  - x\n  - {k: 'v'}\n");
    let list = document.root.get("list").unwrap();
    let YamlValue::Sequence(items) = &list.value else {
        panic!("{list:?}");
    };
    let at = |node: &YamlNode| (node.at.line, node.at.column);
    assert_eq!(at(document.root.get("a").unwrap()), (1, 4));
    assert_eq!(at(&items[0]), (3, 5));
    assert_eq!(at(items[1].get("k").unwrap()), (4, 9));
}

#[test]
fn columns_count_characters_and_not_bytes() {
    let document = read("{名: x, b: y}");
    assert_eq!(document.root.get("b").unwrap().at.column, 11);
}

#[test]
fn the_last_of_duplicate_keys_is_used_and_reported() {
    let document = read("a: 1\nb: 2\na: 3\n");
    assert_eq!(
        scalar(document.root.get("a").unwrap()),
        &YamlScalar::Integer("3".into())
    );
    assert_eq!(document.duplicate_keys.len(), 1);
    assert_eq!(document.duplicate_keys[0].at.line, 3);
}

#[test]
fn an_alias_is_replaced_by_a_copy_of_its_node() {
    let document = read("a: &x {k: 1}\nb: *x\n");
    assert_eq!(
        document.root.get("b").unwrap().get("k"),
        document.root.get("a").unwrap().get("k")
    );
}

#[test]
fn a_cycle_is_rejected_at_the_alias() {
    let error = rejected("a: 1\nb: &x\n  c: *x\n");
    assert_eq!(
        error.to_string(),
        "line 3, column 6: the alias refers to a node that contains it"
    );
}

#[test]
fn an_alias_without_anchor_is_rejected() {
    assert_eq!(rejected("a: 1\nb: *unknown\n").at.line, 2);
}

#[test]
fn an_alias_bomb_is_rejected_before_it_is_expanded() {
    let mut text = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
    for n in 1..9 {
        let before = format!("*a{}, ", n - 1).repeat(10);
        text.push_str(&format!("a{n}: &a{n} [{before}]\n"));
    }
    let error = rejected(&text);
    assert!(error.reason.contains("the limit is"), "{error}");
    assert!(error.at.line > 3);
}

#[test]
fn an_alias_to_a_large_list_is_rejected_by_the_number_of_values() {
    let list = format!("a: &a [{}]\n", "x,".repeat(60_000));
    let error = rejected(&format!("{list}b: *a\n"));
    assert_eq!(
        error.to_string(),
        format!("line 2, column 4: too many values, the limit is {MAX_NODES}")
    );
}

#[test]
fn aliases_to_a_long_scalar_are_rejected_by_their_size() {
    let text = "x".repeat(MAX_BYTES / 5);
    let error = rejected(&format!("a: &a {text}\nb: &b [*a, *a]\nc: *b\n"));
    assert_eq!(
        error.to_string(),
        format!("line 3, column 4: the aliases repeat too much text, the limit is {MAX_BYTES} bytes")
    );
}

#[test]
fn copies_for_nested_anchors_are_limited() {
    let deep = format!(
        "{}{}{}",
        "[&a ".repeat(30),
        "[x,x,x,x,x,x,x,x,x],".repeat(3_000),
        "]".repeat(30)
    );
    assert!(rejected(&deep).reason.contains("the limit is"));
}

#[test]
fn deep_nesting_is_rejected() {
    assert!(parse(&format!("{}{}", "[".repeat(MAX_DEPTH), "]".repeat(MAX_DEPTH))).is_ok());
    for open in ["[", "{a: ", "- ", "? "] {
        let error = rejected(&open.repeat(MAX_DEPTH + 1));
        assert_eq!(error.at.line, 1, "{open}");
        assert!(error.reason.contains("32 levels deep"), "{open}: {error}");
    }
}

#[test]
fn too_many_bytes_and_values_are_rejected() {
    assert!(rejected(&"a".repeat(MAX_BYTES + 1)).reason.contains("bytes"));
    let error = rejected(&"- a\n".repeat(MAX_NODES + 1));
    assert_eq!(error.at.line as usize, MAX_NODES);
    assert!(error.reason.contains("the limit is 100000"), "{error}");
}

/// With quadratic work, a text of this size would take hours.
#[test]
fn a_megabyte_of_any_pattern_is_parsed_or_rejected() {
    let pieces = [
        "[",
        "{",
        "[a, ",
        "{a: b, ",
        "- ",
        "? ",
        "a: ",
        "a: b\n",
        "- [\n",
        "\"",
        "'",
        "&a ",
        "*a ",
        "!a ",
        "!!str ",
        "|\n",
        ">\n ",
        "# x\n",
        "\n",
        " ",
        "\t",
        "%",
        "---\n",
        "...\n",
        "a\n",
        "a ",
        "[a: b,",
        "{[",
        "]",
        "}",
        ",",
        ": ",
        "\"a\": ",
        "[[],",
        "{},",
        "- - ",
        "\r",
        "%YAML 1.2\n---\n",
    ];
    for piece in pieces {
        let text = piece.repeat(MAX_BYTES / piece.len());
        let lines = text.lines().count().max(1);
        if let Err(error) = parse(&text) {
            assert!((1..=lines).contains(&(error.at.line as usize)), "{piece:?}: {error}");
        }
    }
}

#[test]
fn a_text_must_contain_exactly_one_document() {
    assert_eq!(rejected("a: 1\n---\nb: 2\n").at.line, 2);
    for nothing in ["", "\n\n", "# only a comment\n"] {
        assert_eq!(rejected(nothing).reason, "the text is empty");
    }
}

#[test]
fn markers_and_comments_around_a_document_are_ignored() {
    assert_eq!(
        read("\u{feff}# by hand\n---\na: b # c\n...\n")
            .root
            .get("a")
            .map(scalar),
        Some(&YamlScalar::Text("b".into()))
    );
}

#[test]
fn keys_must_be_scalars_and_merge_keys_are_rejected() {
    assert!(rejected("[a]: b\n").reason.contains("a key is a list"));
    assert!(
        rejected("a: &x {k: 1}\nb:\n  <<: *x\n")
            .reason
            .contains("write all keys explicitly")
    );
}

#[test]
fn custom_tags_are_rejected() {
    for text in [
        "!!java.net.URL [a]",
        "a: !foo b",
        "!!set {a}",
        "a: !!int b",
        "!!binary aGk=",
    ] {
        assert!(rejected(text).reason.contains("tag"), "{text}");
    }
}

#[test]
fn characters_that_yaml_does_not_have_are_rejected() {
    assert_eq!(
        rejected("a: b\nc: \u{0}d\n").to_string(),
        "line 2, column 4: the character U+0000 is not allowed in YAML"
    );
}
