//! The data that the table of routes reads and attacks. Each subject has its own name and its own address.

use anyhow::{Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, registration_path};
use orana_tests::clients::raw_client::RawClient;
use serde_json::json;

use super::client::{create_node, set_list, stranger_only};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SubjectKind {
    /// A text in the group `G`.
    Config,
    /// The rule of a Dubbo application.
    Rule,
    /// The metadata of a Dubbo application.
    Metadata,
    /// An instance of an application.
    Instance,
    /// A provider of an interface.
    Provider,
}

pub(super) struct Subject {
    pub(super) kind: SubjectKind,
    /// Starts with `bank`.
    pub(super) name: String,
    /// The secret: only the data of this subject contain it.
    pub(super) host: String,
    pub(super) node: String,
}

impl Subject {
    /// `number` is below 10,000.
    pub(super) fn create(session: &mut RawClient, kind: SubjectKind, number: usize) -> Result<Subject> {
        let name = format!("bank{number:04}");
        let host = format!("10.9.{}.{}", 100 + number / 100, 100 + number % 100);
        let (node, data) = match kind {
            SubjectKind::Config => (format!("/dubbo/config/G/{name}"), format!("host: {host}")),
            SubjectKind::Rule => (format!("/dubbo/config/dubbo/{name}.tag-router"), tag_rule(&name, &host)),
            SubjectKind::Metadata => (format!("/dubbo/metadata/{name}/1f"), metadata(&name, &host)),
            SubjectKind::Instance => (format!("/services/{name}/{host}:80"), instance(&name, &host)),
            SubjectKind::Provider => {
                let application = format!("application={name}");
                (
                    registration_path(&name, &format!("{host}:80"), &application),
                    String::new(),
                )
            }
        };
        create_node(session, &node, &data)?;
        Ok(Subject { kind, name, host, node })
    }

    pub(super) fn directory(&self) -> &str {
        self.node.rsplit_once('/').map_or("/", |(directory, _)| directory)
    }

    fn is_list(&self) -> bool {
        matches!(self.kind, SubjectKind::Instance | SubjectKind::Provider)
    }

    /// Gives the node an ACL; for a list of instances, also its directory.
    pub(super) fn protect(&self, session: &mut RawClient, root: &AdminClient) -> Result<()> {
        // The server has the subject in its caches then.
        self.fingerprint(root)?;
        ensure!(session.call(&set_list(&self.node, stranger_only()))?.is_ok());
        if self.is_list() {
            ensure!(session.call(&set_list(self.directory(), stranger_only()))?.is_ok());
        }
        Ok(())
    }

    /// Replaces the fields in braces. What a client writes has another address than the subject.
    pub(super) fn fill(&self, template: &str) -> String {
        const OTHER: &str = "10.8.0.1";
        let url = format!("dubbo://{OTHER}:80/{}?side=provider", self.name);
        template
            .replace("{name}", &self.name)
            .replace("{host}", &self.host)
            // A rejection quotes the path of its request, which must not look like the secret.
            .replace("{escaped-host}", &self.host.replace('.', "%2E"))
            .replace("{node}", &self.node)
            .replace("{directory}", &percent::encode(self.directory()))
            .replace("{url}", &url)
            .replace("{encoded-url}", &percent::encode(&url))
            .replace("{rule}", &tag_rule(&self.name, OTHER))
            .replace("{encoded-rule}", &percent::encode(&tag_rule(&self.name, OTHER)))
            .replace("{encoded-metadata}", &percent::encode(&metadata(&self.name, OTHER)))
    }

    /// A text that changes with each change of the subject.
    pub(super) fn fingerprint(&self, root: &AdminClient) -> Result<String> {
        let read = |template: &str| anyhow::Ok(root.request(&self.fill(template), "")?.1);
        if self.is_list() {
            return Ok(read("GET /v1/instances/{directory}")?["revision"].to_string());
        }
        let text = match self.kind {
            SubjectKind::Config => read("GET /v1/configs/public/G/{name}")?,
            SubjectKind::Rule => read("GET /v1/configs/public/dubbo/{name}.tag-router")?,
            _ => read("GET /nacos/v1/cs/configs?group=1f&dataId={name}")?,
        };
        Ok(format!("{text} {}", read("GET /v1/documents{node}")?))
    }
}

fn tag_rule(application: &str, host: &str) -> String {
    format!(
        "configVersion: v3.0\nenabled: true\nforce: false\nkey: {application}\ntags:\n- name: blue\n  addresses: \
         [\"{host}:80\"]\n"
    )
}

fn metadata(application: &str, host: &str) -> String {
    json!({"app": application, "revision": "1f", "services": {}, "host": host}).to_string()
}

fn instance(application: &str, host: &str) -> String {
    let id = format!("{host}:80");
    let class = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";
    let payload = json!({"@class": class, "id": id, "name": application, "metadata": {}});
    json!({"name": application, "id": id, "address": host, "port": 80, "payload": payload, "serviceType": "DYNAMIC"})
        .to_string()
}
