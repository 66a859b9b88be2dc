//! The attributes of Dubbo's configuration classes, named after the class without `Config`. `…_ALONE`
//! has the attributes that a class adds to its parent class.
//!
//! The mapping to URL parameters follows Dubbo's `@Parameter`. Settings that only a Java server needs,
//! such as thread pools, do not become URL parameters; Dubbo 3 removes them before it registers a URL.

use super::RETRY;
use crate::config::attribute::{Attribute, flag, integer, interval, port, text};

pub(super) const COMMON: &[Attribute] = &[text("id").local(), flag("default").local()];

pub(super) const METHOD: &[Attribute] = &[
    integer("timeout"),
    integer("retries"),
    integer("actives"),
    text("loadbalance"),
    flag("async"),
    flag("sent"),
    text("mock"),
    text("merger"),
    text("cache").ignored(),
    text("validation").ignored(),
    integer("forks"),
];

pub(super) const METHOD_ALONE: &[Attribute] = &[
    flag(RETRY),
    integer("stat"),
    flag("reliable"),
    integer("executes"),
    flag("deprecated"),
    flag("sticky"),
    flag("return"),
    text("oninvoke-method").local(),
    text("onreturn-method").local(),
    text("onthrow-method").local(),
];

pub(super) const INTERFACE: &[Attribute] = &[
    text("interface").local(),
    text("version"),
    text("group"),
    text("local"),
    text("stub").ignored(),
    text("proxy").ignored(),
    text("cluster"),
    text("owner"),
    integer("connections"),
    text("layer"),
    text("registry-ids").local(),
    text("registry").local(),
    text("onconnect"),
    text("ondisconnect"),
    integer("callbacks"),
    text("scope"),
    text("tag").parameter("dubbo.tag"),
    flag("auth").ignored(),
    text("authenticator"),
    text("username"),
    text("password"),
    flag("singleton").local(),
];

pub(super) const REFERENCE: &[Attribute] = &[
    // Subscriptions set `check` themselves, and registered consumers always have `check=false`.
    flag("check").local(),
    text("filter").parameter("reference.filter").appending(),
    text("listener").parameter("invoker.listener").appending(),
    flag("init"),
    text("generic"),
    flag("injvm"),
    flag("lazy"),
    text("reconnect"),
    flag("sticky"),
    flag("stubevent").parameter("dubbo.stub.event"),
    text("provided-by").as_written(),
    integer("provider-port").as_written(),
    text("provider-namespace").as_written(),
    text("router").appending(),
    // Not in Dubbo: how several registries are combined.
    text("registry-cluster").parameter(crate::registry_mode::PARAMETER),
    flag("refer-async").as_written(),
    text("client").ignored(),
    text("protocol"),
];

pub(super) const REFERENCE_ALONE: &[Attribute] = &[
    text("url").local(),
    flag("unload-cluster-related").parameter("unloadClusterRelated"),
    text("consumer").local(),
];

pub(super) const CONSUMER_ALONE: &[Attribute] = &[
    text("threadpool").local(),
    integer("corethreads").local(),
    integer("threads").local(),
    integer("queues").local(),
    integer("shareconnections"),
    text("url-merge-processor").as_written(),
    integer("refer-thread-num").local(),
    flag("refer-background").local(),
    flag("mesh-enable").as_written(),
];

pub(super) const SERVICE: &[Attribute] = &[
    text("filter").parameter("service.filter").appending(),
    text("listener").parameter("exporter.listener").appending(),
    integer("delay"),
    flag("export"),
    integer("weight"),
    text("document"),
    text("token"),
    flag("deprecated"),
    flag("dynamic"),
    text("accesslog"),
    integer("executes"),
    flag("register"),
    integer("warmup"),
    text("serialization"),
    text("prefer-serialization"),
    flag("export-async").as_written(),
    text("executor").parameter("service-executor"),
    integer("payload"),
    text("protocol-ids").local(),
    text("protocol").local(),
    flag("use-java-package-as-path").local(),
];

pub(super) const SERVICE_ALONE: &[Attribute] = &[
    text("path").local(),
    text("generic"),
    text("provider").local(),
    text("provider-ids").local(),
];

/// Server attributes that `dubbo.provider` and `dubbo.protocol` have in common.
pub(super) const SERVER: &[Attribute] = &[
    text("host").local(),
    port("port").local(),
    text("contextpath").local().ignored(),
    text("path").local(),
    text("threadpool").local(),
    integer("threads").local(),
    integer("iothreads").local(),
    integer("alive").local(),
    integer("queues").local(),
    integer("accepts"),
    text("codec"),
    text("charset"),
    integer("buffer"),
    text("server").ignored(),
    text("client").ignored(),
    text("telnet").ignored(),
    text("prompt"),
    text("status"),
    text("transporter").ignored(),
    text("exchanger"),
    text("dispatcher"),
    text("dispather").local(),
    text("networker"),
];

pub(super) const PROVIDER_ALONE: &[Attribute] = &[
    text("threadname").local(),
    integer("wait"),
    integer("export-thread-num").local(),
    flag("export-background").local(),
];

pub(super) const PROTOCOL: &[Attribute] = &[
    text("name").local(),
    integer("corethreads").local(),
    text("json-check-level").parameter("jsonCheckLevel"),
    text("thread-pool-exhausted-listeners").as_written(),
    text("serialization"),
    text("prefer-serialization"),
    integer("payload"),
    integer("heartbeat"),
    text("accesslog"),
    flag("register"),
    flag("ssl-enabled").as_written(),
    flag("keep-alive"),
    text("optimizer"),
    text("extension"),
    text("ext-protocol"),
    text("preferred-protocol"),
    flag("no-interface-support"),
];

pub(super) const APPLICATION: &[Attribute] = &[
    text("name").local(),
    text("version").parameter("application.version"),
    text("owner"),
    text("organization"),
    text("architecture"),
    text("environment"),
    text("compiler").local(),
    text("logger").local(),
    text("registry-ids").local(),
    text("dump-directory").local(),
    flag("dump-enable").local(),
    flag("qos-enable").local().ignored(),
    flag("qos-check").local().ignored(),
    text("qos-host").local().ignored(),
    port("qos-port").local().ignored(),
    flag("qos-accept-foreign-ip").local().ignored(),
    text("qos-accept-foreign-ip-whitelist").local().ignored(),
    text("qos-anonymous-access-permission-level").local().ignored(),
    text("qos-anonymous-allow-commands").local().ignored(),
    text("shutwait").local(),
    text("hostname").local(),
    text("metadata-type").as_written(),
    flag("register-consumer"),
    text("repository"),
    // Parameters of all registries, see `LayeredConfig::registries`.
    flag("enable-file-cache").local(),
    text("register-mode").local(),
    flag("enable-empty-protection").local(),
    text("protocol").local(),
    integer("metadata-service-port").as_written().ignored(),
    text("metadata-service-protocol").as_written().ignored(),
    integer("mapping-retry-interval").local().ignored(),
    text("liveness-probe").local(),
    text("readiness-probe").local(),
    text("startup-probe").local(),
    text("serialize-check-status").local(),
    flag("auto-trust-serialize-class").local(),
    integer("trust-serialize-class-level").local(),
    flag("check-serializable").local(),
    text("executor-management-mode").local(),
    flag("only-use-metadata-v2").local().ignored(),
];

pub(super) const MODULE: &[Attribute] = &[
    text("name").parameter("module"),
    text("version").parameter("module.version"),
    text("owner").parameter("module.owner"),
    text("organization").parameter("module.organization"),
    flag("background").local(),
    flag("refer-async").local(),
    integer("refer-thread-num").local(),
    flag("export-async").local(),
    integer("export-thread-num").local(),
    integer("check-reference-timeout").local(),
];

/// The parts of an address.
pub(super) const ADDRESS: &[Attribute] = &[
    text("address").local(),
    text("protocol").local(),
    port("port").local(),
    text("username").local(),
    text("password").local(),
];

pub(super) const REGISTRY: &[Attribute] = &[
    text("transporter").ignored(),
    text("server").ignored(),
    text("client").ignored(),
    text("cluster"),
    text("zone"),
    text("group"),
    text("version"),
    integer("timeout"),
    integer("session"),
    text("file"),
    integer("wait"),
    flag("check"),
    flag("dynamic"),
    flag("register"),
    flag("subscribe"),
    flag("simplified").ignored(),
    text("extra-keys").as_written().ignored(),
    flag("use-as-config-center").local(),
    flag("use-as-metadata-center").local().ignored(),
    text("accepts").ignored(),
    flag("preferred"),
    integer("weight"),
    text("register-mode").as_written(),
    flag("enable-empty-protection").as_written(),
    text("secure").ignored(),
];

pub(super) const CONFIG_CENTER: &[Attribute] = &[
    text("cluster"),
    text("namespace"),
    text("group"),
    integer("timeout"),
    flag("highest-priority").as_written(),
    flag("check"),
    text("config-file").as_written(),
    text("app-config-file").as_written(),
];

pub(super) const METADATA_REPORT: &[Attribute] = &[
    integer("timeout"),
    text("group"),
    integer("retry-times").as_written().ignored(),
    integer("retry-period").as_written().ignored(),
    flag("cycle-report").as_written().ignored(),
    flag("sync-report").as_written().ignored(),
    flag("cluster"),
    text("registry"),
    text("file"),
    flag("check"),
    flag("report-metadata").as_written().ignored(),
    flag("report-definition").as_written().ignored(),
];

pub(super) const MONITOR: &[Attribute] = &[text("group"), text("version"), interval("interval")];

/// `SslConfig`.
pub(super) const SSL: &[Attribute] = &[
    text("server-key-cert-chain-path").local(),
    text("server-private-key-path").local(),
    text("server-key-password").local(),
    text("server-trust-cert-collection-path").local(),
    text("client-key-cert-chain-path").local(),
    text("client-private-key-path").local(),
    text("client-key-password").local(),
    text("client-trust-cert-collection-path").local(),
    text("ca-address").ignored(),
    text("ca-cert-path").ignored(),
    text("env-type").ignored(),
    text("oidc-token-path").ignored(),
];
