//! The copies of other sites: random commands against a model of the lists, and against a cache that follows only
//! the events, as ZooKeeper clients do.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::{NamespaceId, ServiceKey, percent};
use orana_state::audit::AuditedChange;
use orana_state::site::{CopyWrite, SiteCopy, SitePolicy};
use orana_state::{
    AclEntry, Area, ChangeKind, ClientProtocol, Command, CommandAction, CommandEffect, InstanceKind, InstanceRecord,
    LeaseId, NodeLifetime, RecordWrite, Registration, RegistrationKey, RegistrationOwner, RejectionReason,
    ServiceDirectory, State, WriteOp, drain,
};
use proptest::prelude::*;

const PROVIDERS: &str = "/dubbo/a.B/providers";
const APPLICATION: &str = "/services/shop";
const VERSIONS: [&str; 2] = ["1.0", "2/0"];

/// Two versions of an interface, and an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Service {
    Version(usize),
    Application,
}

/// One instance. Local hosts are `local0` and `local1`, those of the links `link0` and `link1`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    service: Service,
    host: String,
}

#[derive(Clone, Debug)]
enum Step {
    /// The client on `local0` uses ZooKeeper, the other one Nacos.
    Register(Service, usize),
    CloseSession(usize),
    Disconnect(usize),
    Return(usize),
    Copy(Service, usize),
    RemoveCopy(Service, usize),
    EndLink(usize),
    Policy(Service, SitePolicy),
    Drain(&'static str),
}

#[derive(Default)]
struct Model {
    local: BTreeSet<Entry>,
    copies: BTreeSet<Entry>,
    disconnected: BTreeSet<String>,
    drains: BTreeSet<&'static str>,
    policies: BTreeMap<Service, SitePolicy>,
}

#[derive(Default)]
struct Site {
    state: State,
    /// By host.
    leases: BTreeMap<String, LeaseId>,
    /// The paths that the events have announced.
    cache: BTreeSet<String>,
    /// The smallest size of `cache` during the last command.
    least_cached: usize,
}

impl Service {
    fn directory(self) -> ServiceDirectory {
        let path = if self == Service::Application {
            APPLICATION
        } else {
            PROVIDERS
        };
        ServiceDirectory::public(path)
    }

    fn kind(self) -> InstanceKind {
        match self {
            Service::Version(_) => InstanceKind::DubboProvider,
            Service::Application => InstanceKind::Plain,
        }
    }

    fn key(self) -> Option<ServiceKey> {
        match self {
            Service::Version(version) => Some(ServiceKey::new("a.B", None, Some(VERSIONS[version]))),
            Service::Application => None,
        }
    }
}

impl Entry {
    fn new(service: Service, side: &str, number: usize) -> Entry {
        let host = format!("{side}{number}");
        Entry { service, host }
    }

    fn name(&self) -> String {
        match self.service {
            Service::Version(version) => {
                let url = format!("dubbo://{}:1/a.B?version={}", self.host, VERSIONS[version]);
                percent::encode(&url).into_owned()
            }
            Service::Application => self.host.clone(),
        }
    }

    fn path(&self) -> String {
        format!("{}/{}", self.service.directory().path, self.name())
    }

    fn record(&self) -> Vec<u8> {
        InstanceRecord::new(&self.host, 1, BTreeMap::new()).encode()
    }

    fn registration(&self, lease: LeaseId) -> CommandAction {
        if self.host == "local0" {
            let data = format!(
                r#"{{"name":"shop","id":"{0}","address":"{0}","port":1,"registrationTimeUTC":1}}"#,
                self.host
            );
            return CommandAction::Write(WriteOp::CreateWithParents {
                path: self.path().into(),
                data: Some(data.into_bytes()),
                acl: vec![AclEntry::open()],
                lifetime: NodeLifetime::Ephemeral,
                siblings: Vec::new(),
            });
        }
        CommandAction::Register(Registration {
            key: RegistrationKey {
                namespace: NamespaceId::public(),
                directory: self.service.directory().path,
                name: self.name().into(),
                protocol: ClientProtocol::Nacos,
                client: Some(lease),
            },
            kind: self.service.kind(),
            record: self.record(),
            owner: RegistrationOwner::Lease(lease),
        })
    }

    fn copy_write(&self, lease: LeaseId) -> CopyWrite {
        CopyWrite {
            lease,
            directory: self.service.directory(),
            copies: vec![SiteCopy {
                name: self.name().into(),
                kind: self.service.kind(),
                record: self.record(),
            }],
            removed: Vec::new(),
        }
    }
}

impl Model {
    fn listed(&self) -> BTreeSet<String> {
        let is_drained = |entry: &Entry| self.drains.contains(entry.host.as_str());
        let is_site_drained = self.drains.contains(drain::WHOLE_SITE);
        let local = self.local.iter().filter(|entry| !is_site_drained && !is_drained(entry));
        let is_served = |service: Service| {
            let mut local = local.clone();
            local.any(|entry| entry.service == service && !self.disconnected.contains(&entry.host))
        };
        let is_shown = |entry: &&Entry| match self.policies.get(&entry.service).copied().unwrap_or_default() {
            SitePolicy::Fallback => !is_served(entry.service),
            SitePolicy::Both => true,
            SitePolicy::Local => false,
        };
        let copies = self.copies.iter().filter(is_shown).filter(|entry| !is_drained(entry));
        local.clone().chain(copies).map(Entry::path).collect()
    }
}

impl Site {
    fn apply(&mut self, issuer: Option<LeaseId>, action: CommandAction) -> Result<CommandEffect, RejectionReason> {
        let command = Command {
            issuer,
            ..Command::of_server(action)
        };
        let mut changes = Vec::new();
        let result = self.state.apply_command(&command, &mut changes).result;
        self.least_cached = self.cache.len();
        for change in changes {
            if [PROVIDERS, APPLICATION].contains(&orana_state::path::parent(&change.path)) {
                match change.kind {
                    ChangeKind::Created => _ = self.cache.insert(change.path.to_string()),
                    ChangeKind::Deleted => _ = self.cache.remove(&*change.path),
                    ChangeKind::DataSet => {}
                }
                self.least_cached = self.least_cached.min(self.cache.len());
            }
        }
        result
    }

    fn order(&mut self, action: CommandAction) {
        self.apply(None, action).expect("the command is valid");
    }

    fn lease(&mut self, host: &str) -> LeaseId {
        if let Some(lease) = self.leases.get(host) {
            return *lease;
        }
        let grant = CommandAction::Grant {
            period_ms: 1000,
            secret: [0; 16],
            client: None,
        };
        let Ok(CommandEffect::Granted(lease)) = self.apply(None, grant) else {
            panic!("a grant cannot fail");
        };
        self.leases.insert(host.to_owned(), lease);
        lease
    }

    fn revoke(&mut self, host: &str) {
        if let Some(lease) = self.leases.remove(host) {
            self.order(CommandAction::Revoke(lease));
        }
    }

    fn write_copies(&mut self, entry: &Entry, edit: impl FnOnce(&mut CopyWrite)) {
        let mut write = entry.copy_write(self.lease(&entry.host));
        edit(&mut write);
        self.order(CommandAction::WriteSiteCopies(Box::new(write)));
    }

    fn write_record(&mut self, write: RecordWrite) {
        self.order(CommandAction::Audited(Box::new(AuditedChange {
            records: vec![write],
            ..AuditedChange::default()
        })));
    }

    fn listed(&self) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        for directory in [PROVIDERS, APPLICATION] {
            let children = self.state.node(directory).into_iter().flat_map(|node| node.children());
            paths.extend(children.map(|child| format!("{directory}/{}", child.name())));
        }
        paths
    }

    fn perform(&mut self, step: Step, model: &mut Model) {
        match step {
            Step::Register(service, client) => {
                let entry = Entry::new(service, "local", client);
                let lease = self.lease(&entry.host);
                if model.local.insert(entry.clone()) {
                    self.apply(Some(lease), entry.registration(lease)).expect("it is new");
                }
            }
            Step::CloseSession(client) => {
                let host = format!("local{client}");
                self.revoke(&host);
                model.local.retain(|entry| entry.host != host);
                model.disconnected.remove(&host);
            }
            Step::Disconnect(client) => {
                let host = format!("local{client}");
                let lease = self.lease(&host);
                self.apply(Some(lease), CommandAction::ReportDisconnection)
                    .expect("the lease exists");
                model.disconnected.insert(host);
            }
            Step::Return(client) => {
                let host = format!("local{client}");
                let lease = self.lease(&host);
                self.order(CommandAction::ReportHeartbeatStatus {
                    lease,
                    has_missed_heartbeats: false,
                    term: 0,
                });
                model.disconnected.remove(&host);
            }
            Step::Copy(service, link) => {
                let entry = Entry::new(service, "link", link);
                self.write_copies(&entry, |_| {});
                model.copies.insert(entry);
            }
            Step::RemoveCopy(service, link) => {
                let entry = Entry::new(service, "link", link);
                self.write_copies(&entry, |write| write.removed = vec![write.copies.remove(0).name]);
                model.copies.remove(&entry);
            }
            Step::EndLink(link) => {
                let host = format!("link{link}");
                self.revoke(&host);
                model.copies.retain(|entry| entry.host != host);
            }
            Step::Policy(service, policy) => {
                self.write_record(policy.write(&service.directory(), service.key().as_ref()));
                model.policies.insert(service, policy);
            }
            Step::Drain(target) => {
                let starts = model.drains.insert(target);
                if !starts {
                    model.drains.remove(target);
                }
                self.write_record(RecordWrite::new(Area::Drains, &[target], starts.then(Vec::new)));
            }
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    let service = || prop::sample::select(&[Service::Version(0), Service::Version(1), Service::Application][..]);
    let policy = prop::sample::select(&[SitePolicy::Fallback, SitePolicy::Both, SitePolicy::Local][..]);
    let target = prop::sample::select(&["local0", "local1", "link0", drain::WHOLE_SITE][..]);
    let number = || 0..2_usize;
    prop_oneof![
        4 => (service(), number()).prop_map(|(service, client)| Step::Register(service, client)),
        2 => number().prop_map(Step::CloseSession),
        1 => number().prop_map(Step::Disconnect),
        1 => number().prop_map(Step::Return),
        4 => (service(), number()).prop_map(|(service, link)| Step::Copy(service, link)),
        1 => (service(), number()).prop_map(|(service, link)| Step::RemoveCopy(service, link)),
        1 => number().prop_map(Step::EndLink),
        1 => (service(), policy).prop_map(|(service, policy)| Step::Policy(service, policy)),
        3 => target.prop_map(Step::Drain),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn lists_and_events_follow_the_model(steps in prop::collection::vec(step(), 1..40)) {
        let mut site = Site::default();
        let mut model = Model::default();
        for step in steps {
            site.perform(step, &mut model);
            prop_assert_eq!(site.listed(), model.listed());
            prop_assert_eq!(&site.cache, &model.listed());
            let directories = site.state.directories_with_site_copies();
            let wanted: BTreeSet<_> = model.copies.iter().map(|entry| entry.service.directory()).collect();
            prop_assert_eq!(BTreeSet::from_iter(directories), wanted);
        }
        let restored = State::decode(site.state.encode()).expect("the snapshot is consistent");
        prop_assert_eq!(restored.digest(), site.state.digest());
    }
}

#[test]
fn no_cache_is_empty_while_another_site_takes_over_or_hands_back() {
    for service in [Service::Version(0), Service::Application] {
        for client in 0..2 {
            let mut site = Site::default();
            let mut model = Model::default();
            site.perform(Step::Copy(service, 0), &mut model);
            let steps = [
                Step::Register(service, client),
                Step::Drain(drain::WHOLE_SITE),
                Step::Drain(drain::WHOLE_SITE),
                Step::CloseSession(client),
            ];
            for step in steps {
                site.perform(step.clone(), &mut model);
                assert_eq!((site.least_cached, site.cache.len()), (1, 1), "{step:?}");
            }
        }
    }
}

#[test]
fn a_copy_needs_its_lease_a_directory_of_its_kind_and_the_acl() {
    let mut site = Site::default();
    let valid = Entry::new(Service::Application, "link", 0).copy_write(site.lease("link0"));
    let in_directory = |path: &str| CopyWrite {
        directory: ServiceDirectory::public(path),
        ..valid.clone()
    };
    site.order(CommandAction::Write(WriteOp::Create {
        path: "/closed".into(),
        data: None,
        acl: vec![AclEntry {
            permissions: 1,
            ..AclEntry::open()
        }],
        lifetime: NodeLifetime::Persistent,
        sequential: false,
    }));
    let without_lease = CopyWrite {
        lease: LeaseId(7),
        ..valid.clone()
    };
    let cases = [
        (without_lease, RejectionReason::LeaseGone),
        (in_directory(PROVIDERS), RejectionReason::BadArguments),
        (in_directory("/dubbo/a.B/routers"), RejectionReason::BadArguments),
        (in_directory("/"), RejectionReason::BadArguments),
        (in_directory("/closed"), RejectionReason::NoAuth),
    ];
    for (write, rejection) in cases {
        assert_eq!(
            site.apply(None, CommandAction::WriteSiteCopies(Box::new(write))),
            Err(rejection)
        );
    }
    assert!(site.state.directories_with_site_copies().is_empty());
}
