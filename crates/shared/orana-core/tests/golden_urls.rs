//! Node names registered by Dubbo 2.6, 2.7 and 3.3 can be parsed and printed without change.

use std::time::Duration;

use orana_core::{Category, ServiceUrl, UrlPool, percent};

const GOLDEN: [(&str, &str); 3] = [
    ("2.6.12", include_str!("golden/urls/dubbo-2.6.12.txt")),
    ("2.7.23", include_str!("golden/urls/dubbo-2.7.23.txt")),
    ("3.3.6", include_str!("golden/urls/dubbo-3.3.6.txt")),
];

/// The nodes of a release as pairs of category and name.
fn nodes(golden: &'static str) -> Vec<(&'static str, &'static str)> {
    golden.lines().map(|line| line.split_once(' ').unwrap()).collect()
}

/// The provider with many settings.
fn configured(golden: &'static str) -> ServiceUrl {
    let urls = nodes(golden)
        .into_iter()
        .map(|(_, name)| ServiceUrl::from_node_name(name).unwrap());
    urls.into_iter().find(|url| url.path() == Some("shop/Greeter")).unwrap()
}

#[test]
fn node_names_of_dubbo_are_reproduced_exactly() {
    let pool = UrlPool::new();
    for (release, golden) in GOLDEN {
        let nodes = nodes(golden);
        assert_eq!(nodes.len(), 5, "{release}");
        for (category, name) in nodes {
            let url = ServiceUrl::from_node_name(name).unwrap();
            assert_eq!(url.to_node_name(), name, "{release}");
            assert_eq!(url.full_text(), percent::decode(name).unwrap(), "{release}");
            assert_eq!(url.category(), Category::from_name(category), "{release} {name}");
            assert_eq!(ServiceUrl::parse(&url.full_text()).unwrap(), url, "{release}");
            let pooled = pool.from_node_name(name).unwrap();
            assert_eq!(pooled, url, "{release}");
            assert_eq!(pooled.to_node_name(), name, "{release}");
        }
    }
}

#[test]
fn the_settings_of_every_release_are_readable() {
    for (release, golden) in GOLDEN {
        let url = configured(golden);
        assert_eq!(url.interface(), Some("Capture$Greeter"), "{release}");
        assert_eq!(
            url.service_key().unwrap().to_string(),
            "blue/Capture$Greeter:1.0.0",
            "{release}"
        );
        assert!(url.address().starts_with("127.0.0.1:2719"), "{release}: {url}");
        assert_eq!(url.number_or("weight", 100u32), 200, "{release}");
        let timeout = |method| {
            url.method_millis_or(method, "timeout", Duration::from_secs(1))
                .as_millis()
        };
        assert_eq!(timeout("sayHello"), 700, "{release}");
        // Providers of 2.7 and 3.3 had already applied the override of `golden-shop` when they were recorded.
        assert_eq!(
            timeout("add"),
            if release == "2.6.12" { 4321 } else { 900 },
            "{release}"
        );
        assert_eq!(url.method_number_or("sayHello", "retries", 2), 0, "{release}");
        assert_eq!(url.method_number_or("add", "retries", 2), 1, "{release}");
        let mut methods: Vec<_> = url.list("methods").collect();
        methods.sort_unstable();
        assert_eq!(methods, ["add", "ping", "sayHello"], "{release}");
        let token = url.parameter("token").unwrap();
        assert!(!url.to_string().contains(token), "{release}: {url}");
    }
}

#[test]
fn special_characters_are_preserved() {
    for (release, golden) in GOLDEN.into_iter().filter(|(release, _)| *release != "2.6.12") {
        let url = configured(golden);
        assert_eq!(url.parameter("note"), Some("a b+c~d*e=f?g#h/i:j@k"), "{release}");
        assert_eq!(url.parameter("city"), Some("杭州"), "{release}");
        assert_eq!(url.parameter("smile"), Some("😀"), "{release}");
    }
}

#[test]
fn a_consumer_subscription_matches_only_the_provider_with_its_group_and_version() {
    for (release, golden) in GOLDEN {
        let find = |category| {
            let mut nodes = nodes(golden).into_iter().filter(move |(of, _)| *of == category);
            std::iter::from_fn(move || nodes.next().map(|(_, name)| ServiceUrl::from_node_name(name).unwrap()))
        };
        let consumer = find("consumers").next().unwrap();
        let subscription = consumer
            .edit()
            .set("category", "providers,configurators,routers")
            .build();
        let wanted: Vec<_> = find("providers")
            .filter(|url| subscription.subscribes_to(url))
            .collect();
        assert_eq!(wanted, [configured(golden)], "{release}");
        assert!(
            subscription.subscribes_to(&find("configurators").next().unwrap()),
            "{release}"
        );
        assert!(!subscription.subscribes_to(&consumer), "{release}");
    }
}

#[test]
fn the_rule_of_a_route_is_percent_encoded() {
    for (release, golden) in GOLDEN {
        let route = nodes(golden)
            .into_iter()
            .find(|(category, _)| *category == "routers")
            .unwrap()
            .1;
        let url = ServiceUrl::from_node_name(route).unwrap();
        assert!(url.is_router(), "{release}");
        assert_eq!(
            percent::decode(url.parameter("rule").unwrap()).as_deref(),
            Ok("host = 10.20.* & method = say* => host != 10.30.*"),
            "{release}"
        );
    }
}
