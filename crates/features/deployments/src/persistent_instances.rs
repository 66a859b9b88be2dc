//! Adds and removes persistent instances: databases, gateways of partners, and other things without a client.
//!
//! They are registrations of Nacos, so that the tools of Nacos can change and remove them, too.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::instance_details::{AddInstance, GetInstance, RemoveInstance};
use orana_api::services::ChangeInstance;
use orana_api::{Written, message};
use orana_catalog::{
    DEFAULT_CLUSTER, DEFAULT_GROUP, DEFAULT_WEIGHT, NACOS_WEIGHT_UNIT, NewRegistration, Service, ServiceId,
    ServiceKind, View,
};
use orana_core::audit::AuditEvent;
use orana_kernel::lookup::{ServiceRef, find_service, may_read_details, owner_of, parse_address, provider_at};
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Address, ClientProtocol, InstanceKind, InstanceRecord, RegistrationKey, RegistrationOwner};
use orana_transport::{ApiError, ApiResult, parse_namespace};

use crate::Deployments;
use crate::overrides::{reject_remote, setting_change};

/// The limits of Nacos.
const MAX_SERVICE_BYTES: usize = 512;
const MAX_GROUP_BYTES: usize = 128;
const MAX_CLUSTER_BYTES: usize = 64;

/// A name has letters, digits and these `signs`.
fn check_name(field: &str, name: &str, signs: &str, max_bytes: usize) -> ApiResult<()> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || signs.contains(letter);
    if (1..=max_bytes).contains(&name.len()) && name.chars().all(is_allowed) {
        return Ok(());
    }
    let cause = message!(
        InvalidInstanceName,
        "expected 1 to {limit} letters, digits or characters from `{signs}`",
        limit = max_bytes,
        signs = signs
    );
    Err(ApiError::invalid(field, cause))
}

/// The service of a new instance. It need not exist, unless the request has its full id.
fn service_for(view: &View, caller: &Caller, request: &AddInstance, address: &Address<'_>) -> ApiResult<ServiceId> {
    let id = if request.id.contains('@') {
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group).for_change();
        find_service(view, caller, wanted)?.id.clone()
    } else {
        let group = request.group.as_deref().unwrap_or(DEFAULT_GROUP);
        check_name("service", &request.id, "-_.:", MAX_SERVICE_BYTES)?;
        check_name("group", group, "-_.:", MAX_GROUP_BYTES)?;
        let namespace = parse_namespace("namespace", request.namespace.as_deref().unwrap_or_default())?;
        ServiceId::new(&namespace, group, &request.id)
    };
    caller.check_path(&id.directory().namespace, &id.directory().path)?;
    let existing = view.services().find(|service| {
        service.id.namespace == id.namespace
            && service.id.group == id.group
            && service.id.short_name() == id.short_name()
    });
    if id.key().is_some() || existing.is_some_and(|service| service.kind != ServiceKind::Plain) {
        return Err(ApiError::conflict(message!(
            DubboRegistersItself,
            "`{service}` is a Dubbo service, whose providers register themselves",
            service = id
        )));
    }
    // The registration of a protected service is rejected later.
    let is_local = |service: &Service| provider_at(service, address).is_ok_and(|provider| !provider.is_remote());
    if existing.is_some_and(|service| may_read_details(service, caller) && is_local(service)) {
        return Err(ApiError::conflict(message!(
            InstanceExists,
            "`{address}` is already an instance of `{service}`",
            address = address,
            service = id
        )));
    }
    Ok(id)
}

fn registration(service: &ServiceId, record: InstanceRecord) -> NewRegistration {
    NewRegistration {
        key: RegistrationKey {
            namespace: service.directory().namespace.clone(),
            directory: service.directory().path.clone(),
            name: record.normalized_address().to_string().into(),
            protocol: ClientProtocol::Nacos,
            client: None,
        },
        kind: InstanceKind::Plain,
        record,
        owner: RegistrationOwner::Persistent,
    }
}

impl Deployments {
    /// Adds a persistent instance.
    /// Returns the request that reads the new instance.
    pub async fn register_instance(self: &Arc<Self>, caller: &Caller, request: AddInstance) -> ApiResult<GetInstance> {
        let address = parse_address("address", &request.address)?;
        if address.port == 0 {
            let cause = message!(AddressWithoutPort, "expected `HOST:PORT`");
            return Err(ApiError::invalid("address", cause));
        }
        let cluster = request.cluster.as_deref().unwrap_or(DEFAULT_CLUSTER);
        check_name("cluster", cluster, "-_", MAX_CLUSTER_BYTES)?;
        let values = ChangeInstance {
            weight: request.weight,
            check: request.check.clone(),
            reason: request.reason.clone(),
            ..ChangeInstance::default()
        };
        let values = setting_change(&values, NACOS_WEIGHT_UNIT)?;
        let service = service_for(&self.kernel.view(caller).await?, caller, &request, &address)?;
        let record = InstanceRecord {
            weight: values.weight.unwrap_or(DEFAULT_WEIGHT),
            zone: (cluster != DEFAULT_CLUSTER).then(|| cluster.to_owned()),
            ..InstanceRecord::new(
                &address.url_host(),
                address.port,
                request.metadata.clone().unwrap_or_default(),
            )
        };
        self.kernel.register(caller, registration(&service, record)).await?;
        let event = AuditEvent::InstanceAdded(service.audited_instance(&address));
        let note = AuditNote::new(event, request.reason.as_deref());
        self.kernel.commit(caller, note, AuditedChange::default()).await??;
        // The setting of a removed instance at this address may still override the weight.
        if values.check.is_some() || values.weight.is_some() {
            self.kernel
                .change_setting(caller, &service, &service.instance_key(&address), &values)
                .await?;
        }
        Ok(GetInstance {
            id: service.to_string(),
            address: address.to_string(),
            ..GetInstance::default()
        })
    }

    /// Removes the persistent registrations of an instance.
    pub async fn remove_instance(self: &Arc<Self>, caller: &Caller, request: RemoveInstance) -> ApiResult<Written> {
        let address = parse_address("address", &request.address)?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group).for_change();
        let service = find_service(&self.kernel.view(caller).await?, caller, wanted)?;
        let provider = provider_at(&service, &address)?;
        reject_remote(provider)?;
        let owner = owner_of(&service, provider);
        let persistent = provider.registrations.iter().filter(|one| one.lease.is_none());
        let keys: Vec<RegistrationKey> = persistent.filter_map(|one| one.key(owner.directory())).collect();
        if keys.is_empty() {
            return Err(ApiError::conflict(message!(
                InstanceNotRemovable,
                "only its own client can remove `{address}`; drain or disable it instead",
                address = address
            )));
        }
        for key in keys {
            self.kernel.deregister(caller, key).await?;
        }
        let event = AuditEvent::InstanceRemoved(owner.audited_instance(&address));
        let note = AuditNote::new(event, request.reason.as_deref());
        let revision = self.kernel.commit(caller, note, AuditedChange::default()).await??;
        Ok(Written { revision })
    }
}
