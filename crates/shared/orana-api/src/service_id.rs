//! Takes the id of a service apart.

/// The parts of `NAME@GROUP@NAMESPACE`, or of a `NAME` alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceIdParts<'a> {
    /// It can contain `@`.
    pub name: &'a str,
    /// The group in the registry, if the id has one.
    pub group: Option<&'a str>,
    /// The id of the namespace, if the id has one.
    pub namespace: Option<&'a str>,
}

impl<'a> ServiceIdParts<'a> {
    /// Splits at the last two `@`. An id with fewer is a name.
    pub fn of(id: &'a str) -> ServiceIdParts<'a> {
        match id.rsplitn(3, '@').collect::<Vec<_>>()[..] {
            [namespace, group, name] => ServiceIdParts {
                name,
                group: Some(group),
                namespace: Some(namespace),
            },
            _ => ServiceIdParts {
                name: id,
                group: None,
                namespace: None,
            },
        }
    }
}
