//! One server and its protocols, request by request: sessions, rights, hostile clients, disks and restarts.

mod access_control;
mod admission;
mod deliberate;
mod development_mode;
mod differential;
mod disk_full;
mod durability;
mod eureka_requests;
mod fixture;
mod flush_order;
mod hostile;
mod http_hostile;
mod io_errors;
mod leases;
mod lifecycle;
mod memory_limits;
mod metrics;
mod nacos_requests;
mod nacos_setup;
mod nacos_tools;
mod permissions;
mod proxies;
mod real_proxies;
mod simple_registry_clients;
mod slow_clients;
mod trusted_lists;
