//! The style sheet, the scripts and the icon. Their paths contain a checksum, so browsers keep them.

use std::io::Write;
use std::sync::LazyLock;

use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;

const SCRIPT: &str = "text/javascript; charset=utf-8";

macro_rules! script {
    ($name:literal) => {
        ($name, SCRIPT, include_str!(concat!("../assets/", $name)))
    };
}

/// Name, type and text of each file.
const FILES: &[(&str, &str, &str)] = &[
    (
        "console.css",
        "text/css; charset=utf-8",
        include_str!("../assets/console.css"),
    ),
    ("icon.svg", "image/svg+xml", include_str!("../assets/icon.svg")),
    script!("chart.js"),
    script!("controls.js"),
    script!("counts.js"),
    script!("dialogs.js"),
    script!("editor.js"),
    script!("events.js"),
    script!("filters.js"),
    script!("keys.js"),
    script!("load.js"),
    script!("page.js"),
    script!("prefix.js"),
    script!("search.js"),
    script!("syntax.js"),
];

pub(crate) static DIRECTORY: LazyLock<String> = LazyLock::new(|| {
    let texts: String = FILES.iter().map(|(.., text)| *text).collect();
    format!("/assets/{:08x}", crc32fast::hash(texts.as_bytes()))
});

/// A response that is compressed if the client accepts that.
pub(crate) fn compressed(headers: &HeaderMap, content_type: &'static str, text: String) -> Response {
    let accepts = headers
        .get(header::ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok())
        .is_some_and(|value| value.contains("gzip"));
    let common = [(header::CONTENT_TYPE, content_type), (header::VARY, "accept-encoding")];
    let compress = || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).and_then(|()| encoder.finish()).ok()
    };
    match accepts.then(compress).flatten() {
        Some(bytes) => (common, [(header::CONTENT_ENCODING, "gzip")], bytes).into_response(),
        None => (common, text).into_response(),
    }
}

pub(crate) fn serve(path: &str, headers: &HeaderMap) -> Option<Response> {
    let (directory, name) = path.rsplit_once('/').filter(|_| path.starts_with("/assets/"))?;
    let (_, content_type, text) = FILES.iter().find(|(known, ..)| *known == name)?;
    // During an upgrade, the page can come from a member with other files.
    let caching = if directory == *DIRECTORY {
        "max-age=31536000, immutable"
    } else {
        "no-store"
    };
    Some(
        (
            [(header::CACHE_CONTROL, caching)],
            compressed(headers, content_type, (*text).to_owned()),
        )
            .into_response(),
    )
}
