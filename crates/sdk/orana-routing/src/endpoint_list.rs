//! One immutable version of the endpoint list, with an index by method that is built once per version.

use std::borrow::Cow;
use std::sync::Arc;

use ahash::{HashMap, HashMapExt};
use orana_core::Invocation;

use crate::endpoint::Endpoint;
use crate::route_key::RouteKey;

/// The connected endpoints, in the order of the registry's list.
#[derive(Debug, Default)]
pub struct EndpointList {
    endpoints: Box<[Arc<Endpoint>]>,
    method_index: MethodIndex,
    /// Number of usable providers in the registry's list, unreachable ones included.
    listed: usize,
    /// Number of entries in the registry's list, disabled and unusable ones included.
    registered: usize,
}

/// Maps each method to the endpoints that serve it. Empty if all endpoints serve the same methods.
#[derive(Debug, Default)]
struct MethodIndex {
    /// Ascending indices by method. Methods that the same endpoints serve share one list.
    lists: HashMap<Box<str>, Arc<[u32]>>,
    /// True if a provider lists `method.argument` entries.
    has_arguments: bool,
}

impl EndpointList {
    /// Creates a list of connected `endpoints`. `listed` is the number of usable providers, unreachable
    /// ones included.
    pub fn new(endpoints: Vec<Arc<Endpoint>>, listed: usize) -> EndpointList {
        EndpointList {
            method_index: MethodIndex::new(&endpoints),
            endpoints: endpoints.into(),
            listed,
            registered: listed,
        }
    }

    /// Sets the number of entries in the registry's list.
    pub fn with_registered(mut self, registered: usize) -> EndpointList {
        self.registered = registered;
        self
    }

    /// All endpoints.
    pub fn endpoints(&self) -> &[Arc<Endpoint>] {
        &self.endpoints
    }

    /// Number of entries in the registry's list, disabled and unusable ones included.
    pub fn registered(&self) -> usize {
        self.registered
    }

    /// Number of usable providers in the registry's list, unreachable ones included.
    pub fn listed(&self) -> usize {
        self.listed
    }

    /// Appends the call attributes, besides the method, that decide the result of
    /// [`EndpointList::indices_serving`].
    pub(crate) fn extend_route_key(&self, invocation: &Invocation, key: &mut RouteKey) {
        if self.method_index.has_arguments {
            let argument = self.method_index.find_by_argument(invocation);
            key.push_text(argument.as_ref().map(|(argument, _)| &**argument));
        }
    }

    /// The indices of the endpoints that list the method of `invocation`, ascending; `None` for all.
    pub(crate) fn indices_serving(&self, invocation: &Invocation) -> Option<&[u32]> {
        self.method_index.find(invocation)
    }
}

impl MethodIndex {
    fn new(endpoints: &[Arc<Endpoint>]) -> MethodIndex {
        let first = endpoints.first().and_then(|endpoint| endpoint.methods());
        let dotted = first.is_some_and(|methods| methods.contains('.'));
        if !dotted && endpoints.iter().all(|endpoint| same_methods(endpoint.methods(), first)) {
            return MethodIndex::default();
        }
        // A provider without `methods` serves every method, like a generic service.
        let mut by_text: HashMap<&str, Vec<u32>> = HashMap::new();
        for (index, endpoint) in (0..).zip(endpoints) {
            let methods = endpoint.methods().map_or("*", |methods| methods);
            by_text.entry(methods).or_default().push(index);
        }
        let serves_all = |methods: &str| methods.split(',').any(|method| method.trim() == "*");
        let (general, groups): (Vec<_>, Vec<_>) = by_text.into_iter().partition(|(methods, _)| serves_all(methods));
        let mut groups_by_method: HashMap<&str, Vec<usize>> = HashMap::new();
        for (number, (methods, _)) in groups.iter().enumerate() {
            for method in methods.split(',').map(str::trim).filter(|method| !method.is_empty()) {
                groups_by_method.entry(method).or_default().push(number);
            }
        }
        // Many methods are served by the same groups, so the lists are shared.
        let mut shared_lists: HashMap<(Vec<usize>, bool), Arc<[u32]>> = HashMap::new();
        let has_arguments = groups_by_method.keys().any(|method| method.contains('.'));
        let list = |(method, numbers): (&str, Vec<usize>)| {
            let plain = !method.contains('.');
            let list = shared_lists
                .entry((numbers, plain))
                .or_insert_with_key(|(numbers, plain)| {
                    let matching = numbers.iter().filter_map(|number| groups.get(*number));
                    let matching = matching.chain(general.iter().filter(|_| *plain));
                    let mut indices: Vec<u32> = matching.flat_map(|(_, indices)| indices).copied().collect();
                    indices.sort_unstable();
                    indices.dedup();
                    indices.into()
                });
            (method.into(), Arc::clone(list))
        };
        MethodIndex {
            lists: groups_by_method.into_iter().map(list).collect(),
            has_arguments,
        }
    }

    fn find(&self, invocation: &Invocation) -> Option<&[u32]> {
        if self.lists.is_empty() {
            return None;
        }
        if let Some((_, indices)) = self.find_by_argument(invocation) {
            return Some(indices);
        }
        self.lists
            .get(&*invocation.effective_method_name())
            .map(|indices| &**indices)
    }

    /// The first argument and the endpoints that list it, if there are any.
    fn find_by_argument<'a>(&self, invocation: &'a Invocation) -> Option<(Cow<'a, str>, &[u32])> {
        // The first argument of a generic call is the name of the called method.
        if !self.has_arguments || invocation.is_generic() {
            return None;
        }
        let argument = invocation.argument_text(0)?;
        let indices = self.lists.get(&*format!("{}.{argument}", invocation.method_name()))?;
        Some((argument, indices))
    }
}

/// Returns true if two providers list the same methods. Providers of one directory share the text, so
/// comparing pointers is usually enough.
fn same_methods(one: Option<&Arc<str>>, other: Option<&Arc<str>>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => Arc::ptr_eq(one, other) || one == other,
        (None, None) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{EncodedArguments, ServiceKey, ServiceMethod};

    use super::*;
    use crate::candidates::Candidates;
    use crate::endpoint::tests::endpoint;

    fn call(method: &str, argument: Option<&'static str>) -> Invocation {
        let method = ServiceMethod::new(ServiceKey::new("i", None, None), method, "");
        let arguments = match argument {
            Some(argument) => EncodedArguments::new(argument.into(), 1, |bytes, index| {
                let text = std::str::from_utf8(bytes).ok()?;
                (index == 0).then_some(Cow::Borrowed(text))
            }),
            None => EncodedArguments::empty(),
        };
        Invocation::new(method.into(), arguments)
    }

    fn ports(candidates: &Candidates<'_>) -> Vec<u16> {
        candidates
            .iter()
            .map(|endpoint| endpoint.url().port().unwrap())
            .collect()
    }

    #[test]
    fn a_call_goes_to_providers_that_list_its_method() {
        let list = EndpointList::new(
            vec![
                endpoint("dubbo://h:1/i?methods=say,hear"),
                endpoint("dubbo://h:2/i?methods=say"),
                endpoint("dubbo://h:3/i?methods=*"),
                endpoint("dubbo://h:4/i"),
            ],
            4,
        );
        assert_eq!(ports(&Candidates::serving(&list, &call("say", None))), [1, 2, 3, 4]);
        assert_eq!(ports(&Candidates::serving(&list, &call("hear", None))), [1, 3, 4]);
        assert_eq!(ports(&Candidates::serving(&list, &call("unheard", None))), [1, 2, 3, 4]);
    }

    #[test]
    fn a_provider_can_list_one_value_of_the_first_argument() {
        let list = EndpointList::new(
            vec![
                endpoint("dubbo://h:1/i?methods=say,say.red"),
                endpoint("dubbo://h:2/i?methods=say"),
            ],
            2,
        );
        assert_eq!(ports(&Candidates::serving(&list, &call("say", Some("red")))), [1]);
        assert_eq!(ports(&Candidates::serving(&list, &call("say", Some("blue")))), [1, 2]);
        assert_eq!(ports(&Candidates::serving(&list, &call("say", None))), [1, 2]);
    }

    #[test]
    fn a_generic_call_goes_to_providers_that_list_the_called_method() {
        let list = EndpointList::new(
            vec![
                endpoint("dubbo://h:1/i?methods=say,$invoke.say"),
                endpoint("dubbo://h:2/i?methods=say,hear"),
            ],
            2,
        );
        assert_eq!(ports(&Candidates::serving(&list, &call("$invoke", Some("hear")))), [2]);
        assert_eq!(
            ports(&Candidates::serving(&list, &call("$invoke", Some("say")))),
            [1, 2]
        );
    }

    #[test]
    fn no_index_is_built_if_all_endpoints_serve_the_same_methods() {
        let list = EndpointList::new(
            vec![
                endpoint("dubbo://h:1/i?methods=say"),
                endpoint("dubbo://h:2/i?methods=say"),
            ],
            2,
        );
        assert!(list.method_index.lists.is_empty());
        assert_eq!(ports(&Candidates::serving(&list, &call("unheard", None))), [1, 2]);
    }
}
