//! Terminal input and output: prompts, tables, progress bars and logs.

pub(crate) mod change_report;
pub(crate) mod confirmation;
pub(crate) mod logging;
pub(crate) mod password;
pub(crate) mod print;
pub(crate) mod progress;
pub(crate) mod table_cell;
