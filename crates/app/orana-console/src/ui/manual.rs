//! Names the page of the manual that explains an error or a problem. The server does not host the manual, so the page
//! is a path and not a link: the same path in the repository, in the release archive, and below `/usr/share/doc/orana`.

use orana_api::findings::FindingKind as Kind;
use orana_api::{MessageCode, Problem};

use crate::html::Html;
use crate::request::PageRequest;
use crate::words::Language;

/// Covers failed connections, logins, permissions and the loss of quorum.
const SERVER_PAGE: &str = "troubleshooting/server.md";

impl PageRequest {
    /// Empty if the manual has nothing to add to the error.
    pub(crate) fn manual_for_error(&self, problem: &Problem) -> Html {
        match problem.cause.as_ref().map(|cause| cause.code) {
            Some(
                MessageCode::LoginNeeded
                | MessageCode::WrongCredentials
                | MessageCode::TooManyLogins
                | MessageCode::PlainLogin
                | MessageCode::NotPermitted
                | MessageCode::NoQuorum,
            ) => self.manual_hint(SERVER_PAGE),
            _ => Html::default(),
        }
    }

    /// For a server that has stopped responding.
    pub(crate) fn manual_for_connection(&self) -> Html {
        self.manual_hint(SERVER_PAGE)
    }

    pub(crate) fn manual_for_problem(&self, kind: Kind) -> Html {
        self.manual_hint(page_of(kind))
    }

    fn manual_hint(&self, page: &str) -> Html {
        let path = path_of(self.language, page);
        self.say("frame-see-manual").with("path", path).html()
    }
}

fn path_of(language: Language, page: &str) -> String {
    match language {
        Language::English => format!("docs/{page}"),
        Language::Chinese => format!("docs/zh-CN/{page}"),
    }
}

fn page_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Unreachable | Kind::ReadOnly | Kind::NoQuorum => "operate/failures.md",
        Kind::TaskFailed | Kind::ClockSkew => "troubleshooting/members.md",
        Kind::StorageNearLimit | Kind::BackupFailed | Kind::StateOutvoted | Kind::StateDisputed => {
            "troubleshooting/storage.md"
        }
        Kind::Expired | Kind::SelfPreservation | Kind::ClientReconnecting => "troubleshooting/connections.md",
        Kind::SlowDisk => "operate/alerts.md",
        Kind::CertificateExpiry => "operate/tls.md",
        Kind::GrpcPortBlocked => "troubleshooting/nacos-clients.md",
        Kind::NoAdministrator | Kind::TokenRevoked => "operate/users.md",
        Kind::WebhookFailing => "operate/webhooks.md",
        Kind::MirrorFailing => "guides/migrate-from-nacos.md",
        Kind::SiteLinkDown => "operate/sites.md",
        Kind::RemoteOnly => "operate/site-failover.md",
        Kind::Blocked | Kind::Invalid | Kind::NoMatch | Kind::Misplaced => "guides/governance.md",
        Kind::StrayNamespace => "guides/namespaces.md",
        Kind::Drained | Kind::GateTimedOut | Kind::InheritedDisable => "guides/deployments.md",
        Kind::PodWatchFailing | Kind::PodGateFailing | Kind::ShortPreStopSleep => "guides/kubernetes-pods.md",
        Kind::CanaryRelease => "guides/canary-releases.md",
        Kind::RolloutPaused | Kind::RolloutRolledBack | Kind::CanaryNotRecovered => "guides/rollouts.md",
        _ => "operate/incidents.md",
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_page_exists_in_both_languages() {
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let kinds = Kind::ALL.iter().map(|(kind, _)| *kind);
        for page in kinds.map(page_of).chain([SERVER_PAGE]) {
            for language in [Language::English, Language::Chinese] {
                let path = path_of(language, page);
                assert!(repository.join(&path).is_file(), "`{path}` does not exist");
            }
        }
    }
}
