//! Plain services: axum servers as instances, and clients that balance over instances.

mod example;
mod lifecycle;
mod registries;
mod shop;
mod spring;
