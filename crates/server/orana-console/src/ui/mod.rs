//! The parts that pages share. Those that need sentences are methods of `PageRequest`.
//!
//! Templates pass most arguments by reference, so the functions take `impl Display` and `impl Quantity`.

mod chart;
mod diff;
mod labels;
mod messages;
mod namespace;
mod quantities;
mod site;
mod tables;

pub(crate) use chart::{ChartLine, ChartMark, ChartPeriod, ChartUnit, LineChart};
pub(crate) use labels::{Level, avatar, bar, code, health, icon, link, state};
pub(crate) use quantities::{Quantity, bytes, millis, number, percent, time};
