//! Both forms, files that are no configurations, and the limits.

use super::*;

fn file(path: &str, data: impl Into<Vec<u8>>) -> ArchiveFile {
    ArchiveFile {
        path: path.to_owned(),
        data: data.into(),
    }
}

fn shop_config() -> ArchivedConfig {
    ArchivedConfig {
        group: "SHOP".to_owned(),
        data_id: "order.v2.yml".to_owned(),
        content: "名称: a\r\n".into(),
        data_key: None,
        format: Some("yaml".to_owned()),
        application: Some("order".to_owned()),
        description: Some("a \"b\" \\ 订单\n- c: \u{85}\u{7f}".to_owned()),
    }
}

#[test]
fn the_new_form_keeps_text_and_attributes() {
    let bytes = zip(&to_files(vec![shop_config()], ArchiveForm::New)).unwrap();
    let content = to_configs(unzip(&bytes).unwrap()).unwrap();
    assert_eq!(content.configs, [shop_config()]);
    assert_eq!(content.defects, []);
}

#[test]
fn the_old_form_has_only_applications() {
    let files = to_files(vec![shop_config()], ArchiveForm::Old);
    assert_eq!(files[1], file(".meta.yml", "SHOP.order.v2~yml.app=order\r\n"));
    let config = to_configs(files).unwrap().configs.remove(0);
    assert_eq!(config.application.as_deref(), Some("order"));
    assert_eq!(config.format, None);
    assert_eq!(config.format_of_key(), Some("yaml"));
}

#[test]
fn files_that_are_no_configs_are_reported() {
    let metadata = "metadata:\n- {appName: '', dataId: 7, desc: null, group: G, type: json}\n\
                    - {dataId: gone, group: G, type: text}\n";
    let files = vec![
        file(".metadata.yml", metadata),
        file("G/7", "{}"),
        file("README", "a"),
        file("G/a/b", "a"),
        file("../a", "a"),
        file(".git/config", "a"),
        file("G/..", "a"),
        file("G/.DS_Store", [0xff]),
        file("G/blank", " \n"),
    ];
    let content = to_configs(files).unwrap();
    assert_eq!(content.configs.len(), 1);
    assert_eq!(content.configs[0].format.as_deref(), Some("json"));
    let defects: Vec<_> = content.defects.iter().map(|(_, defect)| *defect).collect();
    assert_eq!(defects[..5], [FileDefect::Name; 5]);
    assert_eq!(
        defects[5..],
        [FileDefect::Binary, FileDefect::Empty, FileDefect::Missing]
    );
}

#[test]
fn wrong_metadata_reject_the_whole_archive() {
    for metadata in ["[", "other: 1", "metadata:\n- {dataId: a, group: G}"] {
        let content = to_configs(vec![file(".metadata.yml", metadata), file("G/a", "a")]);
        assert!(matches!(content, Err(ArchiveError::Metadata(_))), "{metadata}");
    }
}

#[test]
fn content_can_have_any_encoding_but_metadata_must_be_utf8() {
    let gbk = file("G/a", b"\xd6\xd0");
    assert_eq!(to_configs(vec![gbk]).unwrap().configs[0].content, b"\xd6\xd0");
    let content = to_configs(vec![file(".meta.yml", b"G.a.app=\xd6\xd0"), file("G/a", "a")]);
    assert!(matches!(content, Err(ArchiveError::Metadata(_))));
}

#[test]
fn a_bomb_ends_at_the_limit() {
    let half = vec![b'a'; MAX_UNPACKED_BYTES / 2 + 1];
    let bytes = zip(&[file("G/a", half.clone()), file("G/b", half)]).unwrap();
    assert!(bytes.len() < 100_000);
    assert_eq!(unzip(&bytes), Err(ArchiveError::TooLarge));
    assert!(matches!(unzip(b"no archive"), Err(ArchiveError::Unreadable(_))));
}

#[test]
fn a_data_key_applies_only_to_the_exported_content() {
    let mut config = shop_config();
    config.data_key = Some(ArchivedDataKey::new("key".to_owned(), &config.content));
    let mut imported = to_configs(to_files(vec![config], ArchiveForm::New))
        .unwrap()
        .configs
        .remove(0);
    assert_eq!(imported.matching_data_key(), Some("key"));
    imported.content = "edited".into();
    assert_eq!(imported.matching_data_key(), None);
}

#[test]
fn metadata_names_only_the_attributes_that_it_lists() {
    let metadata = "metadata:\n- {dataId: a, group: G, type: text, desc: null}\n";
    let content = to_configs(vec![file(".metadata.yml", metadata), file("G/a", "1")]).unwrap();
    assert_eq!(content.configs[0].application, None);
    assert_eq!(content.configs[0].description.as_deref(), Some(""));
}
