//! Random requests for Eureka's REST API.

use http::Request;
use serde_json::json;

use super::vocabulary::Vocabulary;
use crate::clients::http::{self as client, encode};
use crate::os::random::pick;

/// The name of each request in the server, with its method and its path below `/eureka/`.
const ROUTES: [(&str, &str, &str); 17] = [
    ("ListApplications", "GET", "apps"),
    ("ListChanges", "GET", "apps/delta"),
    ("GetApplication", "GET", "apps/{app}"),
    ("Register", "POST", "apps/{app}"),
    ("GetInstance", "GET", "apps/{app}/{id}"),
    ("Renew", "PUT", "apps/{app}/{id}?status=DOWN"),
    ("Cancel", "DELETE", "apps/{app}/{id}"),
    ("SetStatus", "PUT", "apps/{app}/{id}/status?value=OUT_OF_SERVICE"),
    ("DeleteStatus", "DELETE", "apps/{app}/{id}/status"),
    ("SetMetadata", "PUT", "apps/{app}/{id}/metadata?weight=0"),
    ("FindInstance", "GET", "instances/{id}"),
    ("ListVip", "GET", "vips/{app}"),
    ("ListVip", "GET", "svips/{app}"),
    ("ReplicateBatch", "POST", "peerreplication/batch"),
    ("ListStatusOverrides", "GET", "serverinfo/statusoverrides"),
    ("GetServerStatus", "GET", "status"),
    ("SetAsgStatus", "PUT", "asg/{app}/status?value=DISABLED"),
];

pub(super) fn request(words: &Vocabulary) -> Request<String> {
    let subject = words.subject();
    let (name, method, path) = pick(&ROUTES);
    let (app, id) = (subject.service, pick(&["east-first", "east-second"]));
    let instance = json!({
        "instanceId": id,
        "app": app.to_uppercase(),
        "vipAddress": pick(&[app, "shop"]),
        "hostName": subject.address.ip(),
        "ipAddr": subject.address.ip(),
        "status": "UP",
        "port": {"$": subject.address.port(), "@enabled": "true"},
        "dataCenterInfo": {"name": "MyOwn"},
        "metadata": subject.metadata(),
    });
    let body = match name {
        "Register" => json!({"instance": instance}).to_string(),
        "ReplicateBatch" => {
            let action = pick(&["Register", "Cancel", "Heartbeat", "StatusUpdate"]);
            let task = json!({"appName": app, "id": id, "action": action, "status": "DOWN", "instanceInfo": instance});
            json!({"replicationList": [task]}).to_string()
        }
        _ => String::new(),
    };
    let path = format!("/eureka/{}", path.replace("{app}", &encode(app)).replace("{id}", id));
    client::request(method, &path, &[("content-type", "application/json")], body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::hostile::vocabulary::tests::server_source;

    #[test]
    fn every_request_is_attacked() {
        let source = server_source("protocols/eureka/src/request.rs");
        let variants = Vec::from_iter(source.split("=> EurekaRequest::").skip(1));
        assert!(variants.len() > 10, "the requests are declared in another way now");
        for rest in variants {
            let name = rest.split(|letter: char| !letter.is_alphabetic()).next().unwrap();
            assert!(ROUTES.iter().any(|route| route.0 == name), "add `{name}` to `ROUTES`");
        }
    }
}
