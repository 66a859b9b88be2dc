//! Follows the tour and the guides for applications as their reader would. Commands, settings and options of the JVM
//! come from the pages. Only addresses and paths are replaced.

mod alibaba;
mod alibaba_project;
mod application;
mod canary;
mod demo;
mod dubbo;
mod http;
mod netflix;
mod quick_start;
mod reader;
mod sdk;
mod sources;
