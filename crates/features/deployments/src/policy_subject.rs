//! The service or namespace to which a readiness gate or a probe policy applies.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::probes::PolicyResult;
use orana_api::service_id::ServiceIdParts;
use orana_catalog::{DEFAULT_GROUP, FeatureRecord, ProbeOwner, Service, ServiceId, ServiceKind, View};
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId, Revision, ServiceKey, percent};
use orana_kernel::health_endpoint::{ProbeKind, health_probe};
use orana_kernel::lookup::{ServiceRef, may_read_details};
use orana_state::gate::WHOLE_NAMESPACE;
use orana_state::{AccountId, ServiceDirectory, path};
use orana_transport::{ApiError, ApiResult, parse_namespace};
use orana_wire::nacos::ServiceName;

use crate::Deployments;

const MAX_NAME_BYTES: usize = 512;

pub(crate) struct PolicySubject {
    pub(crate) namespace: NamespaceId,
    /// `None` for the whole namespace. The policy of a Dubbo interface covers all its versions and groups.
    pub(crate) directory: Option<ServiceDirectory>,
}

impl PolicySubject {
    fn parse(namespace: &str, service: Option<&str>) -> ApiResult<PolicySubject> {
        let namespace = parse_namespace("namespace", namespace)?;
        let Some(service) = service else {
            return Ok(PolicySubject {
                namespace,
                directory: None,
            });
        };
        let parts = ServiceIdParts::of(service);
        if parts.name.is_empty() || service.len() > MAX_NAME_BYTES {
            return Err(ApiError::field("service", "expected the name of a service"));
        }
        if parts.namespace.is_some_and(|other| other != &*namespace) {
            return Err(ApiError::field("service", "it names another namespace"));
        }
        let name = match parts.name.split_once(':') {
            Some((interface, _)) => ServiceName::new(Category::Providers, interface, None, None).to_string(),
            None => parts.name.to_owned(),
        };
        let id = ServiceId::new(&namespace, parts.group.unwrap_or(DEFAULT_GROUP), &name);
        Ok(PolicySubject {
            directory: Some(id.directory().clone()),
            namespace,
        })
    }

    /// Like [`PolicySubject::parse`], but also accepts the short names that other commands do, and Eureka's uppercase names.
    /// An unknown name is taken literally, because a policy `R` can be set before its service's first deployment.
    pub(crate) fn resolve<R: FeatureRecord>(
        view: &View,
        namespace: &NamespaceId,
        service: Option<&str>,
    ) -> ApiResult<PolicySubject> {
        let mut subject = PolicySubject::parse(namespace, service)?;
        let has_policy = view.records().entry::<R>(&subject.key()).is_some();
        let Some(name) = service.filter(|_| !has_policy && !subject.is_registered(view)) else {
            return Ok(subject);
        };
        let namespace = Some(subject.namespace.clone());
        let mut found = ServiceRef::new(name, &namespace, &None).find_all(view);
        if found.is_empty() {
            found = ServiceRef::new(&name.to_lowercase(), &namespace, &None).find_all(view);
        }
        let directories = BTreeSet::from_iter(found.iter().map(|service| service.id.directory()));
        if directories.len() > 1 {
            return Err(ApiError::field(
                "service",
                "it exists in several groups; use `NAME@GROUP`",
            ));
        }
        if let Some(&directory) = directories.first() {
            subject.directory = Some(directory.clone());
        }
        Ok(subject)
    }

    /// A Dubbo 2 application has no service of its own, but its policy covers its interfaces.
    pub(crate) fn is_registered(&self, view: &View) -> bool {
        let (Some(directory), Some(name)) = (&self.directory, self.service_name()) else {
            return true;
        };
        let is_own_interface =
            |service: &Arc<Service>| service.kind == ServiceKind::Interface && service.id.namespace == self.namespace;
        view.in_directory(directory).next().is_some() || view.involving(&name).any(is_own_interface)
    }

    pub(crate) fn of_key(namespace: &str, directory: &str) -> PolicySubject {
        PolicySubject {
            namespace: NamespaceId::from_stored(NamespaceId::owner_of(namespace)),
            directory: (directory != WHOLE_NAMESPACE).then(|| ServiceDirectory::from_stored(namespace, directory)),
        }
    }

    pub(crate) fn key(&self) -> [&str; 2] {
        match &self.directory {
            Some(directory) => [&directory.namespace, &directory.path],
            None => [&self.namespace, WHOLE_NAMESPACE],
        }
    }

    /// The name that [`PolicySubject::parse`] accepts.
    pub(crate) fn service_name(&self) -> Option<String> {
        let directory = self.directory.as_ref()?;
        let is_interface = tree::category_of_directory(&directory.path) == Some(Category::Providers);
        let interface = path::split(path::parent(&directory.path)).filter(|_| is_interface);
        let key = interface.map(|(_, name)| ServiceKey::new(&percent::decode(name).unwrap_or(name.into()), None, None));
        let id = ServiceId::of_directory(directory, key.as_ref());
        Some(match &*id.group {
            DEFAULT_GROUP => id.short_name().into_owned(),
            group => format!("{}@{group}", id.short_name()),
        })
    }
}

impl Deployments {
    /// Both kinds of policy can take instances out of the lists, as a setting does. `action` names the kind.
    pub(crate) fn check_right_to_policy(
        &self,
        caller: &Caller,
        subject: &PolicySubject,
        action: &str,
    ) -> ApiResult<()> {
        match &subject.directory {
            Some(directory) => self.kernel.check_right_to_settings(caller, directory, action)?,
            None => caller.check_path(&subject.namespace, "/")?,
        }
        Ok(())
    }

    /// Tries the `probe` on one instance, so that a wrong path shows before a deployment depends on it.
    pub(crate) async fn policy_result(
        &self,
        caller: &Caller,
        subject: &PolicySubject,
        revision: Revision,
        probe: Option<ProbeKind>,
    ) -> ApiResult<PolicyResult> {
        let view = self.kernel.view(caller).await?;
        let mut result = PolicyResult {
            revision,
            service: subject.service_name(),
            is_unknown_service: !subject.is_registered(&view),
            probe: None,
        };
        let services = subject
            .directory
            .iter()
            .flat_map(|directory| view.in_directory(directory));
        let target = services
            .filter(|service| may_read_details(service, caller))
            .find_map(|service| {
                let instance = service.providers().find(|one| one.serves_locally())?;
                health_probe(view.records(), service, instance, probe?)
            });
        if let Some(target) = target {
            let account = caller.account_name().as_deref().map(AccountId::new);
            let outcome = self
                .kernel
                .probe(ProbeOwner::new(account, &subject.namespace), &target)
                .await;
            result.probe = Some(target.report(outcome));
        }
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_service_name_leads_back_to_its_policy() {
        for (named, listed) in [
            ("shop", "shop"),
            ("shop@DEFAULT_GROUP@dev", "shop"),
            ("shop@WEST", "shop@WEST"),
            ("a.B:1.0:", "a.B::"),
            ("a.B$C::", "a.B$C::"),
            ("a/b", "a/b"),
        ] {
            let subject = PolicySubject::parse("dev", Some(named)).unwrap();
            let [namespace, directory] = subject.key();
            assert_eq!(
                PolicySubject::of_key(namespace, directory).service_name().unwrap(),
                listed
            );
            assert_eq!(PolicySubject::parse("dev", Some(listed)).unwrap().key(), subject.key());
        }
    }
}
