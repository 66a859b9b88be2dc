//! Formats of real servers, and invalid documents.

use proptest::prelude::*;

use super::*;

/// The format of Netflix' default codec.
const NETFLIX: &str = r#"{"applications":{"versions__delta":"1","apps__hashcode":"DOWN_1_UP_1_","application":[{"name":"ORDER","instance":[{
 "instanceId":"h1:order:8080","hostName":"h1","app":"ORDER","ipAddr":"10.0.0.1","status":"UP","overriddenStatus":"UNKNOWN",
 "port":{"$":8080,"@enabled":"true"},"securePort":{"$":443,"@enabled":"false"},"countryId":1,
 "dataCenterInfo":{"@class":"com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo","name":"MyOwn"},
 "leaseInfo":{"renewalIntervalInSecs":10,"durationInSecs":20,"registrationTimestamp":1700000000000,"lastRenewalTimestamp":1700000090000,"evictionTimestamp":0,"serviceUpTimestamp":1700000000000},
 "metadata":{"@class":"java.util.Collections$EmptyMap"},
 "vipAddress":"order","secureVipAddress":"order","isCoordinatingDiscoveryServer":"false",
 "lastUpdatedTimestamp":"1700000000000","lastDirtyTimestamp":"1699999999000","actionType":"ADDED"},
 {"instanceId":"h2:order:8080","hostName":"h2","app":"ORDER","status":"DOWN","metadata":{"zone":"east","weight":3,"on":true,"none":null,"deep":{"a":1}}}]}]}}"#;

/// Single elements instead of lists, real numbers, nulls, and the other spelling of the hash.
const SINGLE: &str = r#"{"applications":{"versions_delta":3,"apps_hashcode":"UP_1_","application":{"name":"order","instance":
 {"instanceId":null,"hostName":"h1","app":"order","status":"up","overriddenstatus":"OUT_OF_SERVICE","port":{"$":"8080"},
  "securePort":null,"leaseInfo":null,"metadata":null,"lastDirtyTimestamp":1699999999000,"actionType":"MODIFIED","isCoordinatingDiscoveryServer":false}}}}"#;

fn instance(id: &str, status: InstanceStatus, action: ActionType) -> InstanceInfo {
    InstanceInfo {
        instance_id: id.into(),
        app: "A".into(),
        status,
        action,
        ..InstanceInfo::default()
    }
}

fn list(instances: Vec<InstanceInfo>) -> Applications {
    Applications {
        instances,
        ..Applications::default()
    }
}

#[test]
fn the_format_of_netflix_is_decoded() {
    let read = decode_applications(NETFLIX.as_bytes()).unwrap();
    assert_eq!(read.hash_code.as_deref(), Some("DOWN_1_UP_1_"));
    assert_eq!(read.skipped, SkippedInstances::default());
    let [first, second] = read.instances.as_slice() else {
        panic!("{read:?}")
    };
    assert_eq!(
        first.port,
        InstancePort {
            number: 8080,
            enabled: true
        }
    );
    assert!(!first.secure_port.enabled);
    assert_eq!(
        first.lease,
        LeaseInfo {
            renewal_interval: 10,
            duration: 20,
            registered_at: 1_700_000_000_000,
            renewed_at: 1_700_000_090_000,
            up_since: 1_700_000_000_000,
        }
    );
    assert!(first.metadata.is_empty());
    assert_eq!(
        (first.last_dirty, first.status),
        (1_699_999_999_000, InstanceStatus::Up)
    );
    let metadata: Vec<_> = second.metadata.iter().map(|(key, value)| (&**key, &**value)).collect();
    assert_eq!(metadata, [("on", "true"), ("weight", "3"), ("zone", "east")]);
    let mut fleet = ApplicationsCache::new();
    fleet.replace(read.clone(), |_| ());
    assert_eq!(Some(fleet.hash_code()), read.hash_code);
}

#[test]
fn a_single_element_may_replace_a_list_and_numbers_need_no_quotes() {
    let read = decode_applications(SINGLE.as_bytes()).unwrap();
    assert_eq!(read.hash_code.as_deref(), Some("UP_1_"));
    let [only] = read.instances.as_slice() else {
        panic!("{read:?}")
    };
    assert_eq!((&*only.instance_id, &*only.app), ("h1", "ORDER"));
    assert_eq!(
        (only.status, only.overridden_status),
        (InstanceStatus::Up, InstanceStatus::OutOfService)
    );
    assert_eq!(
        only.port,
        InstancePort {
            number: 8080,
            enabled: true
        }
    );
    assert_eq!(
        (only.last_dirty, only.action),
        (1_699_999_999_000, ActionType::Modified)
    );
    assert_eq!(only.lease, LeaseInfo::default());
}

#[test]
fn an_empty_registry_is_an_empty_list() {
    for text in [
        r#"{"applications":{"versions__delta":"1","apps__hashcode":"","application":[]}}"#,
        r#"{"applications":{"apps__hashcode":"","application":null}}"#,
        r#"{"applications":{}}"#,
    ] {
        let read = decode_applications(text.as_bytes()).unwrap();
        assert!(read.instances.is_empty() && read.skipped.count == 0, "{text}: {read:?}");
    }
}

#[test]
fn invalid_instances_are_skipped_and_counted_and_do_not_hide_others() {
    let text = r#"{"applications":{"application":[7,{"name":"X","instance":[1,"a",null,[2],{},{"instanceId":"good"},{"hostName":[]}]},
        {"instance":{"instanceId":"nowhere"}},{"name":"Y","instance":"none"},{"name":"Z","instance":true}]}}"#;
    let read = decode_applications(text.as_bytes()).unwrap();
    let ids: Vec<_> = read.instances.iter().map(|instance| &*instance.instance_id).collect();
    assert_eq!(ids, ["good"]);
    assert_eq!(read.skipped.count, 9);
    assert_eq!(
        read.skipped.first.as_deref(),
        Some("an instance of ``: the application is not an object")
    );
}

#[test]
fn an_instance_with_too_many_metadata_entries_is_skipped() {
    let entries: Vec<_> = (0..=MAX_METADATA_ENTRIES)
        .map(|nth| format!("\"k{nth}\":\"v\""))
        .collect();
    let text = format!(
        r#"{{"applications":{{"application":{{"name":"X","instance":{{"instanceId":"a","metadata":{{{}}}}}}}}}}}"#,
        entries.join(",")
    );
    let read = decode_applications(text.as_bytes()).unwrap();
    assert_eq!((read.instances.len(), read.skipped.count), (0, 1));
}

#[test]
fn the_error_explains_why_a_response_is_invalid() {
    let why = |text: &str| decode_applications(text.as_bytes()).unwrap_err().to_string();
    assert!(why("<html><body>Sign in</body></html>").starts_with("invalid JSON"));
    assert!(why(&NETFLIX[..NETFLIX.len() / 2]).starts_with("invalid JSON"));
    assert!(why("").starts_with("invalid JSON"));
    assert_eq!(why(r#"{"error":"no"}"#), "the document has no `applications`");
    assert!(why("[1]").contains("expected an object"));
    assert!(why(r#"{"applications":[]}"#).contains("expected an object"));
    let deep = format!(r#"{{"applications":{{"application":{}"#, "[".repeat(100_000));
    assert!(why(&deep).starts_with("invalid JSON"));
}

#[test]
fn too_many_instances_are_rejected() {
    let one = r#"{"instanceId":"a"},"#;
    let text = format!(
        r#"{{"applications":{{"application":{{"name":"X","instance":[{}{{"instanceId":"z"}}]}}}}}}"#,
        one.repeat(MAX_INSTANCES)
    );
    assert_eq!(decode_applications(text.as_bytes()), Err(EurekaDecodeError::TooMany));
}

#[test]
fn a_registration_decodes_to_the_same_instance() {
    let mut registered = instance("h:a:1", InstanceStatus::Up, ActionType::Added);
    registered.host_name = "h".into();
    registered.ip_addr = "10.0.0.1".into();
    registered.port = InstancePort {
        number: 1,
        enabled: true,
    };
    registered.vip_address = Some("a".into());
    registered.last_dirty = 7;
    registered.metadata.insert("k".into(), "v \u{5546}".into());
    assert_eq!(decode_instance(registered.to_json().as_bytes()), Ok(registered.clone()));
    registered.vip_address = None;
    assert!(!registered.to_json().contains("vip"));
}

#[test]
fn a_delta_adds_changes_and_removes() {
    use ActionType::{Added, Deleted, Modified};
    let mut fleet = ApplicationsCache::new();
    fleet.replace(
        list(vec![
            instance("1", InstanceStatus::Up, Added),
            instance("2", InstanceStatus::Up, Added),
        ]),
        |_| (),
    );
    let turns = fleet.apply(
        list(vec![
            instance("2", InstanceStatus::OutOfService, Modified),
            instance("1", InstanceStatus::Up, Deleted),
            instance("3", InstanceStatus::Up, Added),
            instance("4", InstanceStatus::Up, Deleted),
        ]),
        |_| (),
    );
    assert_eq!(turns.len(), 4);
    assert_eq!(fleet.hash_code(), "OUT_OF_SERVICE_1_UP_1_");
    let gone = fleet.replace(list(Vec::new()), |_| ());
    assert!(gone.iter().all(|turn| turn.before.is_some() && turn.after.is_none()));
    assert_eq!((gone.len(), fleet.hash_code().as_str()), (2, ""));
}

fn instances() -> impl Strategy<Value = Vec<InstanceInfo>> {
    let status = prop_oneof![
        Just(InstanceStatus::Up),
        Just(InstanceStatus::Down),
        Just(InstanceStatus::OutOfService)
    ];
    let action = prop_oneof![
        Just(ActionType::Added),
        Just(ActionType::Modified),
        Just(ActionType::Deleted)
    ];
    let one = ("[a-d]", status, action).prop_map(|(id, status, action)| instance(&id, status, action));
    prop::collection::vec(one, 0..12)
}

proptest! {
    #[test]
    fn applying_a_delta_twice_changes_nothing(whole in instances(), delta in instances()) {
        // A server lists each instance once.
        let mut delta = delta;
        delta.sort_by(|one, other| one.instance_id.cmp(&other.instance_id));
        delta.dedup_by(|one, other| one.instance_id == other.instance_id);
        let mut fleet = ApplicationsCache::new();
        fleet.replace(list(whole), |_| ());
        fleet.apply(list(delta.clone()), |_| ());
        let once = (fleet.hash_code(), fleet.len());
        for turn in fleet.apply(list(delta), |_| ()) {
            prop_assert_eq!(turn.before.map(|known| known.status), turn.after.map(|known| known.status));
        }
        prop_assert_eq!((fleet.hash_code(), fleet.len()), once);
    }

    #[test]
    fn decoding_any_bytes_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode_applications(&bytes);
        let _ = decode_instance(&bytes);
    }

    #[test]
    fn decoding_truncated_or_changed_documents_does_not_panic(at in 0..NETFLIX.len(), byte in any::<u8>()) {
        let mut bytes = NETFLIX.as_bytes().to_vec();
        bytes[at] = byte;
        let _ = decode_applications(&bytes);
        bytes.truncate(at);
        prop_assert!(decode_applications(&bytes).is_err());
    }
}

fn application(format: DocumentFormat, instance: &InstanceInfo) -> String {
    let application = format.encode_application(InstanceDetail::Full, "ORDER", [(instance, instance.action)]);
    let head = ApplicationsHead {
        version: 1,
        hash_code: "UP_1_",
    };
    format.applications(head, [application.as_str()].into_iter())
}

#[test]
fn the_json_of_a_server_is_that_of_netflix() {
    let (first, _) = NETFLIX.split_once("},\n {\"instanceId\":\"h2").unwrap();
    let expected = format!("{first}}}]}}]}}}}")
        .replace('\n', "")
        .replace("{ \"", "{\"")
        .replace(", \"", ",\"");
    let expected = expected.replace("DOWN_1_UP_1_", "UP_1_");
    let instance = decode_applications(expected.as_bytes()).unwrap().instances.remove(0);
    assert_eq!(application(DocumentFormat::Json, &instance), expected);
}

#[test]
fn the_xml_of_a_server_is_that_of_netflix() {
    let instance = InstanceInfo {
        instance_id: "a1".into(),
        app: "ORDER".into(),
        host_name: "h1".into(),
        ip_addr: "10.0.0.1".into(),
        port: InstancePort {
            number: 8080,
            enabled: true,
        },
        status: InstanceStatus::Up,
        metadata: [("in_zone".to_owned(), "a&b".to_owned())].into(),
        vip_address: Some("order".into()),
        last_dirty: 7,
        ..InstanceInfo::default()
    };
    let expected = "<applications><versions__delta>1</versions__delta><apps__hashcode>UP_1_</apps__hashcode>\
        <application><name>ORDER</name><instance><instanceId>a1</instanceId><hostName>h1</hostName><app>ORDER</app>\
        <ipAddr>10.0.0.1</ipAddr><status>UP</status><overriddenstatus>UNKNOWN</overriddenstatus>\
        <port enabled=\"true\">8080</port><securePort enabled=\"false\">0</securePort><countryId>1</countryId>\
        <dataCenterInfo class=\"com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo\"><name>MyOwn</name>\
        </dataCenterInfo><leaseInfo><renewalIntervalInSecs>30</renewalIntervalInSecs>\
        <durationInSecs>90</durationInSecs><registrationTimestamp>0</registrationTimestamp>\
        <lastRenewalTimestamp>0</lastRenewalTimestamp><evictionTimestamp>0</evictionTimestamp>\
        <serviceUpTimestamp>0</serviceUpTimestamp></leaseInfo><metadata><in__zone>a&amp;b</in__zone></metadata>\
        <vipAddress>order</vipAddress><isCoordinatingDiscoveryServer>false</isCoordinatingDiscoveryServer>\
        <lastUpdatedTimestamp>0</lastUpdatedTimestamp><lastDirtyTimestamp>7</lastDirtyTimestamp>\
        <actionType>ADDED</actionType></instance></application></applications>";
    assert_eq!(application(DocumentFormat::Xml, &instance), expected);
    let registration = DocumentFormat::Xml.instance(&instance, InstanceDetail::Full);
    assert_eq!(
        decode_registration(DocumentFormat::Xml, registration.as_bytes()),
        Ok(instance)
    );
}

#[test]
fn a_registration_without_a_status_is_up() {
    for (json_field, xml_field, expected) in [
        ("", "", InstanceStatus::Up),
        (r#""status":"DOWN","#, "<status>DOWN</status>", InstanceStatus::Down),
        (
            r#""status":"other","#,
            "<status>other</status>",
            InstanceStatus::Unknown,
        ),
    ] {
        let json = format!(
            r#"{{"instance":{{{json_field}"hostName":"h","ipAddr":"h","app":"a","dataCenterInfo":{{"name":"MyOwn"}}}}}}"#
        );
        let xml = format!(
            "<instance>{xml_field}<hostName>h</hostName><ipAddr>h</ipAddr><app>a</app>\
             <dataCenterInfo><name>MyOwn</name></dataCenterInfo></instance>"
        );
        for (format, body) in [(DocumentFormat::Json, json), (DocumentFormat::Xml, xml)] {
            let instance = decode_registration(format, body.as_bytes()).unwrap();
            assert_eq!(instance.status, expected, "{body}");
            assert_eq!(instance.overridden_status, InstanceStatus::Unknown, "{body}");
        }
    }
}

#[test]
fn an_incomplete_registration_is_rejected_with_the_words_of_netflix() {
    let mut fields = serde_json::json!({
        "hostName": "h", "ipAddr": "1.1.1.1", "app": "a", "dataCenterInfo": { "name": "MyOwn" },
    });
    let decode = |fields: &serde_json::Value| {
        let body = serde_json::json!({ "instance": fields }).to_string();
        decode_registration(DocumentFormat::Json, body.as_bytes()).map_err(|error| error.to_string())
    };
    assert_eq!(decode(&fields).map(|instance| instance.instance_id), Ok("h".to_owned()));
    fields["dataCenterInfo"] = serde_json::json!({});
    assert_eq!(decode(&fields), Err("Missing dataCenterInfo Name".to_owned()));
    for (field, reason) in [
        ("dataCenterInfo", "Missing dataCenterInfo"),
        ("app", "Missing appName"),
        ("ipAddr", "Missing ip address"),
        ("hostName", "Missing instanceId"),
    ] {
        fields[field] = serde_json::Value::Null;
        assert_eq!(decode(&fields), Err(reason.to_owned()));
    }
    fields["instanceId"] = "a1".into();
    assert_eq!(decode(&fields), Err("Missing hostname".to_owned()));
}

#[test]
fn a_batch_of_another_server_is_decoded_and_answered() {
    let batch = r#"{"replicationList":[
        {"appName":"order","id":"a1","lastDirtyTimestamp":7,"overriddenStatus":null,"status":"UP","action":"Heartbeat"},
        {"appName":"ORDER","id":"a2","action":"Register","instanceInfo":{"instanceId":"a2","hostName":"h","app":"ORDER",
         "ipAddr":"1.1.1.1","dataCenterInfo":{"name":"MyOwn"}}},
        {"appName":"ORDER","id":"a3","action":"Other"}]}"#;
    let operations = decode_replication(batch.as_bytes()).unwrap();
    let actions: Vec<_> = operations.iter().map(|operation| operation.action).collect();
    assert_eq!(
        actions,
        [
            Some(ReplicationAction::Heartbeat),
            Some(ReplicationAction::Register),
            None
        ]
    );
    assert_eq!((&*operations[0].app, operations[0].last_dirty), ("ORDER", Some(7)));
    assert_eq!(operations[0].overridden_status, None);
    let instance = operations[1].instance.clone();
    assert!(instance.is_some());
    let results = [
        ReplicationResult {
            status: 200,
            instance: None,
        },
        ReplicationResult { status: 409, instance },
    ];
    let response: serde_json::Value = serde_json::from_str(&encode_replication_results(&results)).unwrap();
    assert_eq!(response["responseList"][0], serde_json::json!({ "statusCode": 200 }));
    assert_eq!(response["responseList"][1]["responseEntity"]["instanceId"], "a2");
    assert!(decode_replication(b"{}").is_err());
}
