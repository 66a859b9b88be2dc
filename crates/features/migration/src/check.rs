//! The first step: reads what Nacos has, and what of it would not move. It changes nothing.

use std::collections::BTreeSet;

use futures_util::{StreamExt, TryStreamExt};
use orana_access::{AccessControl, NacosTokenKey, ProtocolKind};
use orana_api::migration::{MigrationCheck, NacosSource};
use orana_catalog::{ConfigId, ServiceId, View};
use orana_core::NamespaceId;
use orana_wire::nacos::content_md5;

use crate::configs::list_configs;
use crate::copies::is_copy;
use crate::error::MirrorError;
use crate::leader::list_namespaces;
use crate::link::Link;
use crate::nacos_api::{CONCURRENCY, NacosError, NacosService};
use crate::services::is_mirrored;
use crate::users::{bindings_of, is_in_use, to_account};

const MAX_WARNINGS: usize = 200;

/// The major releases whose API is known. r-nacos tells none.
fn check_version(version: &str) -> Result<(), MirrorError> {
    let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
    match (numbers.next().flatten(), numbers.next().flatten()) {
        (None, _) | (Some(1), Some(4..)) | (Some(2 | 3), _) => Ok(()),
        _ => Err(MirrorError::new(format!(
            "Nacos {version} is not supported; upgrade it to a release from 1.4 to 3, or copy it once with `orana import`"
        ))),
    }
}

/// Fails if a migration from this source cannot work. Returns the key for its tokens, if its clients log in.
pub(crate) async fn check_source(link: &Link, source: &NacosSource) -> Result<Option<NacosTokenKey>, MirrorError> {
    check_version(&link.state.version)?;
    let nodes = link.api.cluster_nodes().await?;
    if nodes.len() > BTreeSet::from_iter(&source.nodes).len() {
        let nodes = nodes.join(",");
        return Err(MirrorError::new(format!(
            "name every node of Nacos, and no load balancer; it reports {nodes}"
        )));
    }
    // Only Nacos itself signs its tokens.
    let Some(login) = link
        .api
        .login()
        .filter(|login| login.token.starts_with("eyJ") && link.state.has_auth != Some(false))
    else {
        return Ok(None);
    };
    let Some(secret) = &source.token_key else {
        let reason = "running clients keep the tokens of Nacos, so Orana needs the key that signs them; pass the setting \
                      `token.secret.key` of Nacos in NACOS_TOKEN_KEY";
        return Err(MirrorError::new(reason));
    };
    let key = NacosTokenKey::of_secret(secret.expose().trim(), &login.token, login.ttl).ok_or_else(|| {
        MirrorError::new("Nacos does not sign its tokens with this key; copy its setting `token.secret.key` as it is")
    })?;
    if key.is_published() && !source.allow_published_key {
        let reason = "Nacos uses a published default as its token key, so anyone can act as its users, and then also in \
                      Orana; change the key, or add `--allow-published-key`";
        return Err(MirrorError::new(reason));
    }
    Ok(Some(key))
}

pub(crate) async fn read_services(
    link: &Link,
    namespaces: &[NamespaceId],
) -> Result<Vec<(ServiceId, NacosService)>, NacosError> {
    let mut reads = Vec::new();
    for namespace in namespaces {
        for (id, counts) in link
            .api
            .service_counts(namespace)
            .await?
            .into_iter()
            .filter(|(id, _)| is_mirrored(id))
        {
            reads.push(async move { link.api.service(&id, counts.total).await.map(|service| (id, service)) });
        }
    }
    futures_util::stream::iter(reads)
        .buffered(CONCURRENCY)
        .try_collect()
        .await
}

pub(crate) async fn find_betas(link: &Link, ids: Vec<ConfigId>) -> Result<Vec<ConfigId>, NacosError> {
    let reads = Vec::from_iter(
        ids.into_iter()
            .map(|id| async move { Ok::<_, NacosError>(link.api.has_beta(&id).await?.then_some(id)) }),
    );
    let found: Vec<_> = futures_util::stream::iter(reads)
        .buffered(CONCURRENCY)
        .try_collect()
        .await?;
    Ok(found.into_iter().flatten().collect())
}

/// `view` has the configs that a mirror would replace. It is `None` while one runs, because its copies lag behind.
pub(crate) async fn check(
    link: &Link,
    source: &NacosSource,
    access: &AccessControl,
    view: Option<&View>,
) -> Result<MigrationCheck, MirrorError> {
    let mut check = MigrationCheck {
        version: link.state.version.clone(),
        namespaces: list_namespaces(link, &source.namespaces).await?.into_keys().collect(),
        connection_count: link.connections().await?.map(|connections| connections.len()),
        ..MigrationCheck::default()
    };
    let silent = link.silent_nodes().await.into_iter();
    check
        .warnings
        .extend(silent.map(|error| format!("a node does not respond, so its clients cannot move: {error}")));
    check_logins(link, access, &mut check).await?;
    check_configs(link, view, &mut check).await?;
    for (id, service) in read_services(link, &check.namespaces).await? {
        let (copies, others): (Vec<_>, Vec<_>) = service.instances.iter().partition(|one| is_copy(one, &link.cluster));
        check.service_count += 1;
        check.instance_count += others.len();
        check
            .copies
            .extend(copies.iter().map(|copy| format!("{id} {}", copy.address())));
        if service.has_selector {
            check.warnings.push(format!(
                "service {id} has a selector, and Orana gives its consumers all instances"
            ));
        }
    }
    let further = check.warnings.len().saturating_sub(MAX_WARNINGS);
    check.warnings.truncate(MAX_WARNINGS);
    check
        .warnings
        .extend((further > 0).then(|| format!("and {further} more")));
    Ok(check)
}

async fn check_configs(link: &Link, view: Option<&View>, check: &mut MigrationCheck) -> Result<(), NacosError> {
    let mut ids = Vec::new();
    for namespace in &check.namespaces {
        if link.api.has_mcp_servers(namespace).await? {
            check
                .warnings
                .push(format!("namespace {namespace} uses the AI registry, which Orana lacks"));
        }
        for config in list_configs(link, namespace).await? {
            match config {
                Ok((id, md5)) => {
                    let local = view
                        .and_then(|view| view.config(&id).ok())
                        .and_then(|config| Some(content_md5(&config.version()?.content)));
                    if local.zip(md5).is_some_and(|(local, remote)| local != remote) && !id.is_generated() {
                        check.warnings.push(format!(
                            "config {id} has other content in Orana, which the mirror replaces"
                        ));
                    }
                    ids.push(id);
                }
                Err((path, reason)) => check.warnings.push(format!("config {path} cannot move: {reason}")),
            }
        }
    }
    check.config_count = ids.len();
    let betas = find_betas(link, ids).await?.into_iter();
    check
        .warnings
        .extend(betas.map(|id| format!("config {id} has a beta release, which does not move; end it first")));
    Ok(())
}

async fn check_logins(link: &Link, access: &AccessControl, check: &mut MigrationCheck) -> Result<(), NacosError> {
    let (policy, warnings) = (access.policy(), &mut check.warnings);
    if !link.state.has_auth.unwrap_or(link.api.login().is_some()) {
        if policy.anonymous.protects_configs() {
            warnings.push("clients need no login in Nacos; add `nacos` to Orana's setting `anonymous`".to_owned());
        }
        return Ok(());
    }
    if !policy.plain_logins.contains(&ProtocolKind::Nacos) && link.grpc_url.is_some() {
        warnings.push("clients log in to Nacos without TLS; add `nacos` to Orana's setting `plain-logins`".to_owned());
    }
    if !["", "nacos"].contains(&&*link.state.auth_system) {
        warnings.push(format!(
            "Nacos checks logins with the plugin `{}`, whose passwords do not move",
            link.state.auth_system
        ));
    }
    let Some(users) = link.api.users().await? else {
        warnings.push("this server does not list its users; create them with `orana user create`".to_owned());
        return Ok(());
    };
    for user in users.iter().filter(|user| is_in_use(user)) {
        let name = &user.username;
        let (bindings, omitted) = bindings_of(user, link.api.names_public_namespace());
        warnings.extend(omitted.iter().map(|one| {
            format!(
                "user {name} loses the permission `{}` for `{}`, which no scope expresses",
                one.action, one.resource
            )
        }));
        match to_account(user, bindings, access.user(name)) {
            Ok(_) if user.is_administrator => warnings.push(format!(
                "user {name} is an administrator of Nacos, and gets only the role `client`"
            )),
            Ok(_) => {}
            Err(reason) => {
                warnings.push(format!("user {name} cannot move: {reason}"));
                continue;
            }
        }
        check.user_count += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_from_1_4_to_3_are_supported() {
        for (version, is_supported) in [
            ("1.3.2", false),
            ("1.4.8", true),
            ("2.0.3", true),
            ("3.0.3", true),
            ("4.0.0", false),
            ("", true),
        ] {
            assert_eq!(check_version(version).is_ok(), is_supported, "{version}");
        }
    }
}
