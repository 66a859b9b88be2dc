//! The parts that pages share. Those that need sentences are methods of `PageRequest`.
//!
//! Templates pass most arguments by reference, so the functions take `impl Display` and `impl Quantity`.

mod chart;
mod diff;
mod labels;
mod listeners;
mod manual;
mod messages;
mod names;
mod namespace;
mod provisional;
mod quantities;
mod site;
mod tables;

pub(crate) use chart::{ChartLine, ChartMark, ChartPeriod, ChartUnit, LineChart};
pub(crate) use labels::{Level, avatar, bar, code, health, icon, link, state};
pub(crate) use listeners::{address_of, connection_host, connection_of};
pub(crate) use names::{drained_name, service_name, short_name};
pub(crate) use provisional::mark_if_provisional;
pub(crate) use quantities::{bytes, exact_time, millis, percent, time};

pub(crate) use crate::number::number;
