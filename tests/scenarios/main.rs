//! All scenarios, by topic. Each one names its tier with [`orana_tests::tier`].

mod catalog;
mod clients;
mod cluster;
mod deploy;
mod ecosystem;
mod guides;
mod install;
mod monitoring;
mod operator;
mod sdk;
mod server;
mod sites;
