//! A browser of the tree that ZooKeeper clients see.

mod outline;

use askama::Template;
use orana_api::Problem;
use orana_api::clients::{Client, ClientKind};
use orana_api::tree::{GetNode, Node, NodeAclEntry, NodeEncoding};
use orana_core::ServiceUrl;

use super::clients;
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::PageRequest;
use crate::ui;

const ALL_PERMISSIONS: &str = "cdrwa";

#[derive(Template)]
#[template(path = "diagnostics/tree/tree.html")]
struct TreeTemplate<'a> {
    request: &'a PageRequest,
    path: &'a str,
    outline: Html,
    /// The right side.
    selected: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/tree/node.html")]
struct NodeTemplate<'a> {
    request: &'a PageRequest,
    node: &'a Node,
    /// Empty for the root.
    name: &'a str,
    /// The path above the node, without a slash at its end.
    directory: &'a str,
}

pub(crate) async fn open(request: &PageRequest, segments: &[&str]) -> PageResult {
    if !segments.is_empty() {
        return PageResponse::not_found();
    }
    // One field takes a path, or words for the children of the selected node.
    let typed = request.value("q").trim();
    if typed.starts_with('/') {
        return PageResponse::redirect(request.link("/tree").with("path", typed));
    }
    let path = format!("/{}", request.value("path").trim_matches('/'));
    let found = request
        .call(&GetNode {
            path: Some(path.clone()),
        })
        .await;
    let selected = match &found {
        Ok(node) => {
            let (directory, name) = node.path.rsplit_once('/').unwrap_or_default();
            Html::of(&NodeTemplate {
                request,
                node,
                name,
                directory,
            })
        }
        Err(problem) => request.problem_notice(problem),
    };
    let problem: Option<&Problem> = found.as_ref().err().map(|problem| &**problem);
    let template = TreeTemplate {
        request,
        path: &path,
        outline: outline::draw(request, &path).await?,
        selected,
    };
    Page::new(request.say("section-tree"), &template)
        .filling_window()
        .failed(problem)
        .show()
}

fn child_path(parent: &str, name: &str) -> String {
    format!("{}/{name}", parent.trim_end_matches('/'))
}

/// The URL in the name of a node.
fn url_of(name: &str) -> Option<ServiceUrl> {
    let is_url = name.to_ascii_uppercase().contains("%3A%2F%2F");
    ServiceUrl::from_node_name(name)
        .ok()
        .filter(|url| is_url && url.protocol().is_some())
}

/// A URL is shortened to its address.
fn node_label(request: &PageRequest, name: &str) -> Html {
    let Some(url) = url_of(name) else {
        return Html::text(name);
    };
    let host = url.host().unwrap_or_default();
    let address = match url.port().filter(|port| *port != 0) {
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    };
    if url.has_rule_protocol() {
        return request.say("tree-rule-for").with("address", address).html();
    }
    Html::text(format_args!("{}://{address}", url.protocol().unwrap_or_default()))
}

impl NodeTemplate<'_> {
    fn title(&self) -> Html {
        if self.name.is_empty() {
            return self.request.say("tree-root").html();
        }
        node_label(self.request, self.name)
    }

    /// The page of what the node stands for, with the label of its button.
    fn target(&self) -> Option<(Link, Html)> {
        let node = self.node;
        let (link, label) = match (&node.config, &node.service, &node.instance) {
            (Some(config), ..) => (Link::config(config), self.request.say("tree-open-config")),
            (_, Some(service), Some(instance)) => (
                Link::new("/instances").segment(service).segment(instance),
                self.request.say("tree-open-instance"),
            ),
            (_, Some(service), None) => (Link::service(service), self.request.say("tree-open-service")),
            _ => return None,
        };
        Some((link, label.html()))
    }

    fn owner(&self) -> Html {
        let request = self.request;
        let Some(owner) = &self.node.owner else {
            let has_lease = self.node.stat.ephemeral_owner.is_some();
            return if has_lease {
                request.say("tree-owner-unknown").html()
            } else {
                request.say("tree-no-owner").html()
            };
        };
        let sentence = match owner.kind {
            ClientKind::Session => request.say("tree-owner-session"),
            ClientKind::Disconnected => request.say("tree-owner-disconnected"),
            _ => request.say("tree-owner-client"),
        };
        let sentence = sentence.markup("protocol", request.label("protocol", owner.protocol));
        sentence.markup("client", self.client_link(owner)).html()
    }

    fn client_link(&self, client: &Client) -> Html {
        ui::link(clients::link(self.request, client), clients::address(client))
    }

    /// The application and the member of a client.
    fn client_note(&self, client: &Client) -> Html {
        let member = client
            .member
            .as_ref()
            .map(|member| self.request.say("tree-on-member").with("member", member).html());
        Html::join(client.application.iter().map(Html::text).chain(member), " · ")
    }

    fn changes(&self) -> Html {
        let stat = &self.node.stat;
        let sentence = if stat.mzxid == stat.czxid {
            self.request.say("tree-never-changed")
        } else {
            self.request.say("tree-changed").markup("changed", ui::time(stat.mtime))
        };
        sentence.markup("created", ui::time(stat.ctime)).html()
    }

    fn watchers(&self) -> Html {
        let own = self.node.watchers.total;
        let of_parent = self.node.parent_watchers.total;
        let sentence = match (own, of_parent) {
            (0, 0) => self.request.say("tree-no-watchers"),
            (_, 0) => self.request.say("tree-watchers-here"),
            (0, _) => self.request.say("tree-watchers-above"),
            _ => self.request.say("tree-watchers-both"),
        };
        let parent = self.request.link("/tree").with("path", self.directory);
        sentence
            .count(own)
            .number("above", of_parent)
            .with("parent", parent)
            .html()
    }

    /// The parameters of a URL in the name.
    fn parameters(&self) -> Vec<(String, String)> {
        let Some(url) = url_of(self.name) else {
            return Vec::new();
        };
        url.parameters()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn permissions(&self, entry: &NodeAclEntry) -> Html {
        if entry.permissions == ALL_PERMISSIONS {
            return self.request.say("tree-all-permissions").html();
        }
        let permissions = entry
            .permissions
            .chars()
            .map(|letter| self.request.label("tree-right", letter));
        Html::join(permissions, ", ")
    }

    fn unresponsive_members(&self) -> String {
        self.node.unresponsive_members.join(", ")
    }
}
