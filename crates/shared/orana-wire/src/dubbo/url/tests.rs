//! URL objects as Dubbo's encoders write them, and a comparison with our own encoding.

use super::*;
use crate::hessian::{Value, from_bytes, to_bytes};

/// Encoded by Dubbo 2.7.23: [`TEXT`], then `consumer://127.0.0.1/demo.Hi`.
const APACHE: &str = "431b6f72672e6170616368652e647562626f2e636f6d6d6f6e2e55524c98106d6574686f64506172616d65746572730a706172616d6574657273047061746804706f727404686f73740870617373776f726408757365726e616d650870726f746f636f6c604d30256a6176612e7574696c2e436f6c6c656374696f6e7324556e6d6f6469666961626c654d617003736179480774696d656f7574033530305a5a4d900b7361792e74696d656f75740335303009696e746572666163650764656d6f2e4869076d6574686f6473087361792c686561720567726f757001675a0764656d6f2e4869d45190093132372e302e302e310170017505647562626f604d905a4d905a0764656d6f2e486990093132372e302e302e314e4e08636f6e73756d6572";
/// The same URLs, encoded by Dubbo 2.6.12.
const ALIBABA: &str = "431c636f6d2e616c69626162612e647562626f2e636f6d6d6f6e2e55524c970a706172616d6574657273047061746804706f727404686f73740870617373776f726408757365726e616d650870726f746f636f6c604d30256a6176612e7574696c2e436f6c6c656374696f6e7324556e6d6f6469666961626c654d61700b7361792e74696d656f75740335303009696e746572666163650764656d6f2e4869076d6574686f6473087361792c686561720567726f757001675a0764656d6f2e4869d45190093132372e302e302e310170017505647562626f604d905a0764656d6f2e486990093132372e302e302e314e4e08636f6e73756d6572";
/// Encoded by Dubbo 3.3.6 after the check for `Serializable` was disabled.
const DUBBO3: &str = "4330366f72672e6170616368652e647562626f2e636f6d6d6f6e2e75726c2e636f6d706f6e656e742e53657276696365436f6e66696755524c940a617474726962757465730875726c506172616d0a75726c416464726573730d68617368436f64654361636865604e43302e6f72672e6170616368652e647562626f2e636f6d6d6f6e2e75726c2e636f6d706f6e656e742e55524c506172616d97114d4554484f445f504152414d45544552530c45585452415f504152414d530556414c5545034b45590d68617368436f6465436163686510656e61626c65436f6d7072657373656408726177506172616d614d30256a6176612e7574696c2e436f6c6c656374696f6e7324556e6d6f6469666961626c654d61700774696d656f75744803736179033530305a5a4d90076d6574686f6473087361792c686561720b7361792e74696d656f7574033530305a72045b696e74919143302e636f6d2e616c69626162612e636f6d2e63617563686f2e6865737369616e2e696f2e42697453657448616e646c659105776f7264736271055b6c6f6e673c08408f544e4330346f72672e6170616368652e647562626f2e636f6d6d6f6e2e75726c2e636f6d706f6e656e742e5061746855524c416464726573739604706f727404686f737404706174680870617373776f726408757365726e616d650870726f746f636f6c63d45190093132372e302e302e310764656d6f2e48690170017505647562626f8f";

const TEXT: &str = "dubbo://u:p@127.0.0.1:20880/demo.Hi?group=g&interface=demo.Hi&methods=say,hear&say.timeout=500";

fn bytes(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2).map(|pair| std::str::from_utf8(pair).unwrap());
    digits.map(|pair| u8::from_str_radix(pair, 16).unwrap()).collect()
}

fn to_value(url: &ServiceUrl, package: JavaPackage) -> Value {
    crate::hessian::to_value(&UrlObject { url, package }).unwrap()
}

fn read_list(value: &Value) -> DecodedUrlList {
    from_bytes(&to_bytes(value).unwrap()).unwrap()
}

/// The error of a value that is not a URL.
fn error_of(value: &Value) -> UrlObjectError {
    read_list(value).first_skipped.unwrap().1
}

#[test]
fn url_objects_of_both_packages_are_decoded() {
    for hex in [APACHE, ALIBABA] {
        let bytes = bytes(hex);
        let mut input = Decoder::new(&bytes);
        for text in [TEXT, "consumer://127.0.0.1/demo.Hi"] {
            let DecodedUrl { url } = DecodedUrl::from_hessian(&mut input).unwrap();
            assert_eq!(url, ServiceUrl::parse(text).unwrap());
        }
        assert!(input.rest().is_empty());
    }
}

#[test]
fn encoded_url_objects_have_the_same_fields_and_values_as_in_java() {
    let url = ServiceUrl::parse(TEXT).unwrap();
    for (hex, package) in [(APACHE, JavaPackage::Apache), (ALIBABA, JavaPackage::Alibaba)] {
        let theirs: Value = from_bytes(&bytes(hex)).unwrap();
        let ours = to_value(&url, package);
        let (theirs, ours) = (theirs.as_object().unwrap(), ours.as_object().unwrap());
        assert_eq!(theirs.class, ours.class);
        for (field, (theirs, ours)) in theirs.class.fields.iter().zip(theirs.values.iter().zip(&ours.values)) {
            match theirs.as_map() {
                None => assert_eq!(theirs, ours, "{field}"),
                Some(map) => {
                    let same = |(key, value): &(Value, Value)| match value.as_map() {
                        None => ours.get(key.as_text().unwrap()) == Some(value),
                        Some(inner) => {
                            let ours = ours.get(key.as_text().unwrap()).unwrap();
                            inner
                                .entries
                                .iter()
                                .all(|(key, value)| ours.get(key.as_text().unwrap()) == Some(value))
                        }
                    };
                    assert_eq!(map.entries.len(), ours.as_map().unwrap().entries.len(), "{field}");
                    assert!(map.entries.iter().all(same), "{field}");
                }
            }
        }
    }
}

#[test]
fn a_url_of_dubbo_3_is_rejected_with_its_class_name() {
    assert_eq!(
        error_of(&from_bytes(&bytes(DUBBO3)).unwrap()),
        UrlObjectError::Compressed("org.apache.dubbo.common.url.component.ServiceConfigURL".into())
    );
}

#[test]
fn urls_with_special_characters_survive_the_round_trip() {
    for text in [
        TEXT,
        "consumer://127.0.0.1/demo.Hi",
        "override://0.0.0.0/demo.Hi?category=configurators&dynamic=false&rule=a%20%26%3Db",
        "empty://127.0.0.1/*?interface=*",
        "dubbo://[::1]:20880/中.文$Inner?x=%E4%B8%AD+%25",
    ] {
        let url = ServiceUrl::parse(text).unwrap();
        for package in JavaPackage::ALL {
            let list = read_list(&to_value(&url, package));
            assert_eq!(list.urls, std::slice::from_ref(&url), "{text}");
        }
    }
}

#[test]
fn only_invalid_items_of_a_list_are_skipped() {
    let url = ServiceUrl::parse(TEXT).unwrap();
    let good = to_value(&url, JavaPackage::Apache);
    let other = ServiceUrl::parse("consumer://[::1]/demo.Hi?a=1&b=").unwrap();
    let items = [
        good.clone(),
        Value::Null,
        Value::from("dubbo://h:1/x"),
        Value::object("com.evil.Gadget", [("x", Value::Int(1))]),
        Value::map([("protocol", "dubbo")]),
        Value::list([good.clone()]),
        Value::object("org.apache.dubbo.common.URL", [("parameters", Value::from("x"))]),
        to_value(&other, JavaPackage::Alibaba),
        good,
    ];
    let list = read_list(&Value::list(items.clone()));
    assert_eq!(list.urls, [url.clone(), other, url]);
    assert_eq!(
        (list.skipped, list.first_skipped),
        (6, Some((1, UrlObjectError::NotAUrl("null".into()))))
    );
    let errors = items[2..6]
        .iter()
        .map(|item| error_of(&Value::list([item.clone()])).to_string());
    let found = ["a string", "com.evil.Gadget", "a map", "a list"];
    assert!(errors.eq(found.map(|found| format!("expected a url object, found {found}"))));
    let nothing = read_list(&Value::Null);
    assert_eq!((nothing.urls.len(), nothing.skipped), (0, 0));
}

#[test]
fn the_error_names_a_field_but_not_its_value() {
    let with = |field: &'static str, value: Value| {
        let fields = [("protocol", Value::from("dubbo")), (field, value)];
        error_of(&Value::object("org.apache.dubbo.common.URL", fields))
    };
    assert_eq!(with("port", Value::Int(65_536)), UrlObjectError::Field("port", "port"));
    assert_eq!(with("host", Value::Int(7)), UrlObjectError::Field("host", "text"));
    assert_eq!(
        with("parameters", Value::Int(7)),
        UrlObjectError::Field("parameters", "map")
    );
    let numbers = Value::map([("a", Value::Null), ("b", Value::Int(1))]);
    assert_eq!(with("parameters", numbers), UrlObjectError::Field("parameters", "text"));
    let many = Value::map((0..=ServiceUrl::MAX_PARAMETERS).map(|number| (number.to_string(), "x")));
    assert_eq!(
        with("parameters", many),
        UrlObjectError::TooManyParameters(ServiceUrl::MAX_PARAMETERS + 1)
    );
    let long = Value::map([("x", "y".repeat(ServiceUrl::MAX_BYTES))]);
    assert!(matches!(with("parameters", long), UrlObjectError::TooLong(_)));
}

#[test]
fn null_parameters_and_negative_ports_are_absent() {
    let fields = [
        ("protocol", Value::from("dubbo")),
        ("host", Value::from("h")),
        ("port", Value::Int(-1)),
        ("parameters", Value::map([("a", Value::Null), ("b", Value::from("1"))])),
    ];
    let list = read_list(&Value::object("org.apache.dubbo.common.URL", fields));
    assert_eq!(list.urls, [ServiceUrl::parse("dubbo://h?b=1").unwrap()]);
}

#[test]
fn a_url_that_is_repeated_by_reference_counts_towards_the_list_limit() {
    let long = ServiceUrl::parse(&format!("dubbo://h:1/x?y={}", "z".repeat(200 << 10))).unwrap();
    let list = read_list(&Value::list(vec![to_value(&long, JavaPackage::Apache); 10_000]));
    assert!(list.urls.len() < 1000, "{}", list.urls.len());
    assert!(list.urls.iter().all(|url| *url == long));
    let position = list.urls.len();
    assert_eq!(
        (list.skipped, list.first_skipped),
        (1, Some((position, UrlObjectError::ListTooLong)))
    );
}

#[test]
fn an_invalid_item_that_is_repeated_by_reference_hides_no_other_url() {
    let url = ServiceUrl::parse(TEXT).unwrap();
    let invalid = Value::object("com.evil.Gadget", [("x", Value::from("y".repeat(200 << 10)))]);
    let mut items = vec![invalid; 10_000];
    items.push(to_value(&url, JavaPackage::Apache));
    let list = read_list(&Value::list(items));
    assert_eq!((list.urls, list.skipped), (vec![url], 10_000));
}

#[test]
fn a_corrupt_list_is_an_error_or_has_as_many_items_as_before() {
    let urls: Vec<_> = (1..=4)
        .map(|port| ServiceUrl::parse(&format!("dubbo://h:{port}/demo.Hi?interface=demo.Hi&weight={port}")).unwrap())
        .collect();
    let package = JavaPackage::Apache;
    let whole = to_bytes(&UrlList { urls: &urls, package }).unwrap();
    let mut chance = 1_u64;
    let mut next = |below: usize| {
        chance = chance.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (chance >> 33) as usize % below
    };
    let mut readable = 0;
    for _ in 0..20_000 {
        let mut bytes = whole.clone();
        for _ in 0..=next(3) {
            let position = next(bytes.len());
            bytes[position] = next(256) as u8;
        }
        let Ok(value) = from_bytes::<Value>(&bytes) else {
            continue;
        };
        readable += 1;
        let list = from_bytes::<DecodedUrlList>(&bytes).unwrap_or_else(|error| panic!("{bytes:x?}: {error}"));
        let items = match (&value, value.as_list()) {
            (Value::Null, _) => 0,
            // No encoder defines a class in front of a list, so such a value is not read as a list.
            (_, Some(list)) if bytes[0] != b'C' => list.items.len(),
            _ => 1,
        };
        assert_eq!(list.urls.len() + list.skipped, items, "{bytes:x?}");
    }
    assert!(readable > 1_000, "{readable}");
}
