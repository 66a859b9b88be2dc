//! Selects the text that a client gets: the release for its address, the one for its tag, or the one for all.

/// A client, as far as it decides about the text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ConfigClient {
    /// Its IP address.
    pub(crate) address: String,
    /// The tag from its settings; empty for none.
    pub(crate) tag: String,
}

/// The clients that get a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReleaseScope {
    All,
    /// Those with one of these addresses.
    Beta(Vec<String>),
    /// Those with this tag.
    Tag(String),
}

/// The texts of one configuration, or something that was derived from each text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfigReleases<T>(Vec<(ReleaseScope, T)>);

const BETA: &str = "beta";
const TAG_PREFIX: &str = "tag:";

impl ReleaseScope {
    /// The name of the record; `None` for the text for all.
    pub(super) fn record_name(&self) -> Option<String> {
        match self {
            ReleaseScope::All => None,
            ReleaseScope::Beta(_) => Some(BETA.to_owned()),
            ReleaseScope::Tag(tag) => Some(format!("{TAG_PREFIX}{tag}")),
        }
    }

    pub(super) fn from_record(name: &str, addresses: Vec<String>) -> Option<ReleaseScope> {
        match name.strip_prefix(TAG_PREFIX) {
            Some(tag) => Some(ReleaseScope::Tag(tag.to_owned())),
            None => (name == BETA).then_some(ReleaseScope::Beta(addresses)),
        }
    }
}

impl<T> ConfigReleases<T> {
    pub(super) fn new(releases: impl IntoIterator<Item = (ReleaseScope, T)>) -> ConfigReleases<T> {
        ConfigReleases(releases.into_iter().collect())
    }

    /// The text for a client.
    pub(crate) fn select(&self, client: &ConfigClient) -> Option<&(ReleaseScope, T)> {
        let find = |wanted: &dyn Fn(&ReleaseScope) -> bool| self.0.iter().find(|(scope, _)| wanted(scope));
        find(&|scope| matches!(scope, ReleaseScope::Beta(addresses) if addresses.contains(&client.address)))
            .or_else(|| find(&|scope| matches!(scope, ReleaseScope::Tag(tag) if *tag == client.tag)))
            .or_else(|| self.formal())
    }

    /// The text for all.
    pub(crate) fn formal(&self) -> Option<&(ReleaseScope, T)> {
        self.0.iter().find(|(scope, _)| *scope == ReleaseScope::All)
    }

    /// The text for a tag, even if the client has another one.
    pub(crate) fn tagged(&self, wanted: &str) -> Option<&(ReleaseScope, T)> {
        let mut releases = self.0.iter();
        releases.find(|(scope, _)| matches!(scope, ReleaseScope::Tag(tag) if tag == wanted))
    }

    /// The text for some addresses.
    pub(crate) fn beta(&self) -> Option<&(ReleaseScope, T)> {
        self.0.iter().find(|(scope, _)| matches!(scope, ReleaseScope::Beta(_)))
    }

    pub(super) fn map<U>(self, convert: impl Fn(T) -> U) -> ConfigReleases<U> {
        let converted = self.0.into_iter().map(|(scope, text)| (scope, convert(text)));
        ConfigReleases(converted.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_gets_the_most_special_release() {
        let releases = ConfigReleases::new([
            (ReleaseScope::All, "all"),
            (ReleaseScope::Tag("t".into()), "tag"),
            (ReleaseScope::Beta(vec!["10.0.0.1".into()]), "beta"),
        ]);
        let text = |address: &str, tag: &str| {
            let client = ConfigClient {
                address: address.into(),
                tag: tag.into(),
            };
            releases.select(&client).map(|(_, text)| *text)
        };
        assert_eq!(text("10.0.0.1", "t"), Some("beta"));
        assert_eq!(text("10.0.0.2", "t"), Some("tag"));
        assert_eq!(text("10.0.0.2", ""), Some("all"));
        assert_eq!(releases.tagged("u"), None);
    }

    #[test]
    fn the_name_of_a_record_tells_its_scope() {
        for scope in [ReleaseScope::Tag("beta".into()), ReleaseScope::Beta(Vec::new())] {
            let name = scope.record_name().expect("a record");
            assert_eq!(ReleaseScope::from_record(&name, Vec::new()), Some(scope));
        }
        assert_eq!(ReleaseScope::from_record("other", Vec::new()), None);
    }
}
