//! Tests of the program `orana` as a process. `running` starts real servers, and `scripted` imitates them.

mod backup;
mod cluster;
mod default_ports;
mod demo;
mod deployment;
mod encrypted;
mod ending;
mod frame;
mod governance;
mod gray;
mod http_api;
mod init;
mod instance_settings;
mod monitors;
mod names;
mod operations_page;
mod outage;
mod peers;
mod questions;
mod registries;
mod running;
mod scheduled_backup;
mod scripted;
mod session_burst;
mod settings;
mod zookeeper_data;
