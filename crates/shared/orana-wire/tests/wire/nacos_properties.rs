//! Random messages, instances and URLs keep the invariants of `fuzz/nacos_invariants.rs`.

use std::collections::HashMap;

use orana_wire::nacos::Payload;
use proptest::prelude::*;

use crate::nacos_invariants as invariants;

/// JSON that resembles a list of instances.
fn instances() -> impl Strategy<Value = String> {
    let key = prop::sample::select(vec![
        "ip",
        "port",
        "metadata",
        "enabled",
        "healthy",
        "protocol",
        "path",
        "category",
        "interface",
        "orana.url",
        "group",
        "default.timeout",
        "a b",
        "",
        "k&=",
    ]);
    let scalar = prop::sample::select(vec![
        "\"127.0.0.1\"",
        "\"::1\"",
        "1",
        "\"2\"",
        "70000",
        "true",
        "null",
        "\"dubbo\"",
        "\"com.a.B\"",
        "\"consumers\"",
        "\"dubbo://h:1/i?a=b\"",
        "\"a&b=c\"",
        "\"\\u4e2d\"",
        "1.5",
        "[]",
        "\"/p?q\"",
        "\"\"",
    ]);
    let object = prop::collection::vec((key.clone(), scalar), 0..8).prop_map(|fields| {
        let fields: Vec<_> = fields.iter().map(|(key, value)| format!("\"{key}\":{value}")).collect();
        format!("{{{}}}", fields.join(","))
    });
    let instance = (object.clone(), object).prop_map(|(fields, metadata)| {
        let comma = if fields == "{}" { "" } else { "," };
        format!(
            "{{\"ip\":\"10.0.0.1\",\"port\":7,\"metadata\":{metadata}{comma}{}",
            fields.trim_start_matches('{')
        )
    });
    prop::collection::vec(instance, 0..4).prop_map(|instances| format!("{{\"hosts\":[{}]}}", instances.join(",")))
}

proptest! {
    #[test]
    fn forms_keep_the_invariants(form in "([aé=&+%]|%26|%3D|%C3|%A9){0,12}") {
        invariants::service(form.as_bytes());
    }

    #[test]
    fn any_bytes_are_decoded_or_rejected(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        invariants::payload(&bytes);
        invariants::service(&bytes);
    }

    #[test]
    fn any_body_of_any_type_is_decoded_or_rejected(
        kind in prop::sample::select(vec![
            "NotifySubscriberRequest", "ConfigChangeNotifyRequest", "ConnectResetRequest", "SetupAckRequest", "ErrorResponse",
            "SubscribeServiceResponse", "ServiceListResponse", "Request", "",
        ]),
        body in instances(),
    ) {
        invariants::payload(&Payload::new(kind, body, HashMap::new()).write());
    }

    #[test]
    fn decoded_instances_can_be_registered_again(list in instances()) {
        invariants::service(list.as_bytes());
    }

    #[test]
    fn any_url_survives_the_round_trip(
        text in "(dubbo|tri|override|consumer)://([a-z]{1,3}(:[a-z]{0,2})?@)?([a-z0-9.]{1,8}|\\[::1\\])(:[0-9]{1,5})?/[a-zA-Z.$/]{1,10}\
                 (\\?(category=(providers|consumers|routers)&)?([a-c.]{1,3}=[a-z%*,:é ]{0,4}&?){0,4})?"
    ) {
        invariants::service(text.as_bytes());
    }

    #[test]
    fn any_service_name_survives_the_round_trip(text in "(providers|consumers):[a-z.$_x:@ é]{1,12}:[0-9._x:]{0,5}:[a-z_x0-9]{0,8}") {
        invariants::service(text.as_bytes());
    }
}
