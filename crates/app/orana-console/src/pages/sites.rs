//! Links to other sites, and the site policies of services.

pub(crate) mod links;
pub(crate) mod policy;
