//! Logins through identity providers, and the role bindings of groups.

mod fixture;
mod ldap;
mod oidc;
mod without_provider;
