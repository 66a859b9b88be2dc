//! The fields that all lists share: search, order, page and export.

use orana_core::Revision;
use serde::{Deserialize, Serialize};

/// The most rows of one page. The list of services allows a hundred times as many.
pub const MAX_PAGE_SIZE: u32 = 1_000;

/// A file with all rows of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ExportFormat {
    /// RFC 4180.
    Csv,
    /// One JSON object on each line.
    Jsonl,
}
display_as_name!(ExportFormat);

/// The position of a page in its list.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Page {
    /// The number of rows on all pages.
    pub total: usize,
    /// The number of the latest command that the member has applied.
    pub revision: Revision,
    /// The number of this page, from 1.
    pub page: usize,
    /// The most rows of a page.
    pub size: usize,
}

/// The fields of a request that select a page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListOptions {
    /// The field to sort by, after `-` for descending order.
    pub sort: Option<String>,
    /// The number of the page, from 1.
    pub page: Option<u32>,
    /// The most rows of the page.
    pub size: Option<u32>,
    /// Whether the response is an export, which has no pages.
    pub wants_all_rows: bool,
}

/// A request for a list that can be exported.
pub trait ListRequest {
    /// The fields that select a page.
    fn options(&self) -> ListOptions;

    /// The field `format`. The server also sets it from the header `Accept`.
    fn format_mut(&mut self) -> &mut Option<ExportFormat>;
}

/// Declares a request with its own fields and those of all lists. `#[serde(flatten)]` cannot do that, because
/// it would accept unknown fields.
macro_rules! list_request {
    ($(#[$meta:meta])* pub struct $name:ident { $($fields:tt)* }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $($fields)*
            /// Words that must all occur, in any case. `*` and `?` are wildcards.
            pub q: Option<String>,
            /// The field to sort by, after `-` for descending order.
            pub sort: Option<String>,
            /// The number of the page, from 1.
            pub page: Option<u32>,
            /// The most rows of the page; 50 if absent.
            pub size: Option<u32>,
            /// Responds with a file of all rows instead of a page.
            pub format: Option<$crate::ExportFormat>,
        }

        impl $crate::ListRequest for $name {
            fn options(&self) -> $crate::ListOptions {
                $crate::ListOptions {
                    sort: self.sort.clone(),
                    page: self.page,
                    size: self.size,
                    wants_all_rows: self.format.is_some(),
                }
            }

            fn format_mut(&mut self) -> &mut Option<$crate::ExportFormat> {
                &mut self.format
            }
        }
    };
}
