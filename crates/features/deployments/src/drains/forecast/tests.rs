//! Decides drains in a state with local instances, and with copies of the site `west`.

use orana_catalog::{LinkRecord, UnrestrictedView};
use orana_core::ServiceUrl;
use orana_kernel::fixture::{FixtureNode, view_of, view_of_nodes};
use orana_kernel::record_change;
use orana_state::site::{CopyWrite, SITE_KEY, SiteCopy, SitePolicy};
use orana_state::{
    AclEntry, Command, CommandAction, InstanceKind, InstanceRecord, LeaseId, NodeLifetime, State, WriteOp,
};

use super::*;

const LOCAL: &str = "dubbo://east:1/a.B?version=1";
const REMOTE: &str = "dubbo://west:1/a.B?version=1";

struct FollowingSite {
    state: State,
    link: LeaseId,
}

impl FollowingSite {
    fn new(local: UnrestrictedView) -> FollowingSite {
        let mut site = FollowingSite {
            state: local.state().clone(),
            link: LeaseId(0),
        };
        site.apply(CommandAction::Grant {
            period_ms: 1_000,
            secret: [0; 16],
            client: None,
        });
        site.link = LeaseId(site.state.zxid().0);
        site.write(LinkRecord::set_lease("west", Some(site.link)));
        site
    }

    fn apply(&mut self, action: CommandAction) {
        let outcome = self.state.apply_command(&Command::of_server(action), &mut Vec::new());
        outcome.result.unwrap();
    }

    fn write(&mut self, record: RecordWrite) {
        self.apply(CommandAction::Audited(record_change([record]).into()));
    }

    fn copy(&mut self, directory: &str, name: &str, kind: InstanceKind, record: &InstanceRecord) {
        let write = CopyWrite {
            lease: self.link,
            directory: ServiceDirectory::public(directory),
            copies: vec![SiteCopy {
                name: name.into(),
                kind,
                record: record.encode(),
            }],
            removed: Vec::new(),
        };
        self.apply(CommandAction::WriteSiteCopies(write.into()));
    }

    fn copy_provider(&mut self, url: &str) {
        let name = ServiceUrl::parse(&format!("{url}&{SITE_KEY}=west"))
            .unwrap()
            .to_node_name();
        let record = InstanceRecord::new("west", 1, BTreeMap::new());
        self.copy("/dubbo/a.B/providers", &name, InstanceKind::DubboProvider, &record);
    }

    fn copy_application(&mut self, kind: InstanceKind, revision: &str) {
        let metadata = [("dubbo.metadata.revision", revision), (SITE_KEY, "west")];
        let metadata = BTreeMap::from(metadata.map(|(key, value)| (key.to_owned(), value.to_owned())));
        self.copy("/services/shop", "w", kind, &InstanceRecord::new("west", 1, metadata));
    }

    /// For each service that loses an instance: `refused`, the site that takes over, or nothing.
    fn evaluations(&self, address: &str, is_responding: bool) -> Vec<String> {
        let target = DrainTarget::parse_existing(address, None).unwrap();
        let answering = BTreeSet::from_iter(is_responding.then(|| "west".to_owned()));
        let forecast = DrainForecast::new(
            &UnrestrictedView::of_state(self.state.clone()),
            vec![target],
            &answering,
        );
        let decision = |service: &Arc<Service>| {
            if forecast.empties(service) {
                "refused".to_owned()
            } else {
                forecast.taken_over_by(service).concat()
            }
        };
        forecast.services.iter().map(decision).collect()
    }
}

#[test]
fn a_site_takes_over_only_with_a_usable_copy_of_that_very_service() {
    let fallback = SitePolicy::Fallback;
    for (remote, policy, is_responding, expected) in [
        (REMOTE, fallback, true, "west"),
        (REMOTE, SitePolicy::Both, true, "west"),
        (REMOTE, SitePolicy::Local, true, "refused"),
        (REMOTE, fallback, false, "refused"),
        (REMOTE, SitePolicy::Both, false, "refused"),
        ("dubbo://west:1/a.B?version=2", fallback, true, "refused"),
        ("dubbo://west:1/a.B?version=1&group=g", fallback, true, "refused"),
        ("dubbo://west:1/a.B?version=1&enabled=false", fallback, true, "refused"),
        ("dubbo://west:1/a.B?version=1&weight=0", fallback, true, "refused"),
    ] {
        let local = view_of(&[LOCAL]);
        let id = local.services().next().unwrap().id.clone();
        let mut site = FollowingSite::new(local);
        site.copy_provider(remote);
        site.write(policy.write(id.directory(), id.key()));
        for address in ["east:1", "east", "*"] {
            let evaluations = site.evaluations(address, is_responding);
            assert_eq!(evaluations, [expected], "{address} {remote} {policy:?} {is_responding}");
        }
    }
}

#[test]
fn no_site_is_needed_while_a_local_instance_stays() {
    let mut site = FollowingSite::new(view_of(&[LOCAL, "dubbo://east:2/a.B?version=1"]));
    site.copy_provider(REMOTE);
    assert_eq!(site.evaluations("east:1", true), [""]);
    assert_eq!(site.evaluations("east:1", false), [""]);
    assert_eq!(site.evaluations("east", true), ["west"]);
}

#[test]
fn an_instance_that_is_not_serving_does_not_allow_draining_the_last_one_that_is() {
    for restriction in ["weight=0", "enabled=false"] {
        let other = format!("dubbo://east:2/a.B?version=1&{restriction}");
        let site = FollowingSite::new(view_of(&[LOCAL, other.as_str()]));
        assert_eq!(site.evaluations("east:1", true), ["refused"], "{restriction}");
        assert_eq!(site.evaluations("east:2", true), [""], "{restriction}");
    }
}

#[test]
fn the_last_provider_is_protected_as_long_as_dubbo_calls_it() {
    for (restriction, expected) in [("weight=0", "refused"), ("enabled=false", "")] {
        let url = format!("{LOCAL}&{restriction}");
        let site = FollowingSite::new(view_of(&[url.as_str()]));
        for address in ["east:1", "*"] {
            assert_eq!(site.evaluations(address, true), [expected], "{restriction} {address}");
        }
    }
}

#[test]
fn a_copy_that_is_drained_here_takes_nothing_over() {
    let mut site = FollowingSite::new(view_of(&[LOCAL]));
    site.copy_provider(REMOTE);
    site.write(RecordWrite::new(Area::Drains, &["west"], Some(Vec::new())));
    assert_eq!(site.evaluations("east:1", true), ["refused"]);
}

#[test]
fn the_last_copy_is_a_last_instance_but_no_part_of_the_site() {
    let mut site = FollowingSite::new(view_of(&[]));
    site.copy_provider(REMOTE);
    assert_eq!(site.evaluations("west:1", true), ["refused"]);
    assert!(site.evaluations("*", true).is_empty());
}

/// The Dubbo application `shop` provides `a.B` in its revision `1`, and `a.C` in its revision `2`.
fn site_with_application() -> FollowingSite {
    let node = |path: &str, data: &str| FixtureNode {
        path: path.to_owned(),
        data: Some(data.into()),
    };
    let document = |interface: &str| {
        let service = serde_json::json!({"name": interface, "protocol": "dubbo", "path": interface});
        let services = BTreeMap::from([(format!("{interface}:dubbo"), service)]);
        serde_json::json!({"app": "shop", "revision": "1", "services": services}).to_string()
    };
    let instance = serde_json::json!({
        "name": "shop", "id": "east:1", "address": "east", "port": 1,
        "payload": {
            "@class": "org.apache.dubbo.registry.zookeeper.ZookeeperInstance",
            "id": "east:1", "name": "shop", "metadata": {"dubbo.metadata.revision": "1"},
        },
    });
    FollowingSite::new(view_of_nodes([
        node("/services/shop/east:1", &instance.to_string()),
        node("/dubbo/mapping/a.B", "shop"),
        node("/dubbo/metadata/shop/1", &document("a.B")),
        node("/dubbo/metadata/shop/2", &document("a.C")),
    ]))
}

#[test]
fn an_application_is_taken_over_with_its_kind_and_its_interfaces() {
    for (kind, revision, expected) in [
        (InstanceKind::DubboApplication, "1", ["west", "west"]),
        (InstanceKind::DubboApplication, "2", ["refused", "west"]),
        (InstanceKind::Plain, "1", ["refused", "refused"]),
    ] {
        let mut site = site_with_application();
        site.copy_application(kind, revision);
        let mut evaluations = site.evaluations("east:1", true);
        evaluations.sort();
        assert_eq!(evaluations, expected, "{kind:?} {revision}");
    }
}

#[test]
fn the_end_of_a_drain_restores_a_provider_that_the_catalog_cannot_read() {
    let mut site = FollowingSite::new(view_of_nodes([FixtureNode {
        path: "/dubbo/a.B/providers/dubbo%3A%2F%2Feast%3A1%2Fa.B%3Fx%3D%9d%b".to_owned(),
        data: None,
    }]));
    let listed = |state: &State| state.node("/dubbo/a.B/providers").unwrap().children().count();
    site.write(RecordWrite::new(Area::Drains, &["east"], Some(Vec::new())));
    assert_eq!(listed(&site.state), 0);

    let end = RecordWrite::new(Area::Drains, &["east"], None);
    let change = super::super::end_of_drain(&UnrestrictedView::of_state(site.state.clone()), "east", end);
    site.apply(CommandAction::Audited(change.into()));
    assert_eq!(listed(&site.state), 1);
}

#[test]
fn plain_and_dubbo_instances_of_one_application_do_not_replace_each_other() {
    let mut site = site_with_application();
    site.apply(CommandAction::Write(WriteOp::CreateWithParents {
        path: "/services/shop/web".into(),
        data: Some(br#"{"address":"east","port":2}"#.to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    }));
    assert_eq!(site.evaluations("east:1", true), ["refused", "refused"]);
    assert_eq!(site.evaluations("east:2", true), ["refused"]);

    site.copy_application(InstanceKind::DubboApplication, "1");
    assert_eq!(site.evaluations("east:1", true), ["west", "west"]);
    assert_eq!(site.evaluations("east:2", true), ["refused"]);
}
