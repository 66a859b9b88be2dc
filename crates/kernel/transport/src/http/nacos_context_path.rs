//! Applies `nacos-context-path`. Requests are rewritten to the default context path when they arrive, so that probes,
//! permission checks and routes only know that one. The default keeps working, because some clients cannot change it.

use axum::extract::Request;
use axum::http::Uri;

/// The context path of a Nacos server with default settings.
pub const DEFAULT_NACOS_CONTEXT_PATH: &str = "/nacos";

/// The paths of the Nacos API below its context path. At the root, it shares the port with the console, Eureka and our
/// own `/v1`, so only these are rewritten.
const NACOS_API_PATHS: [&str; 10] = [
    "v1/auth",
    "v1/console",
    "v1/core",
    "v1/cs",
    "v1/ns",
    "v2",
    "v3",
    "actuator",
    "prometheus",
    "serverlist",
];

/// A context path other than the default, without slashes around it. Empty for the root.
pub struct NacosContextPath(String);

impl NacosContextPath {
    /// `None` for the default, which needs no rewriting.
    pub fn new(path: &str) -> Option<NacosContextPath> {
        (path != DEFAULT_NACOS_CONTEXT_PATH).then(|| NacosContextPath(path.trim_matches('/').to_owned()))
    }

    pub(super) fn rewrite(&self, request: &mut Request) {
        if let Some(uri) = self.rewritten(request.uri()) {
            *request.uri_mut() = uri;
        }
    }

    /// `None` if the URI stays as it is.
    fn rewritten(&self, uri: &Uri) -> Option<Uri> {
        let target = uri.path_and_query()?.as_str();
        // Some clients put their own slash before the configured path.
        let relative = target.trim_start_matches('/');
        let rest = match self.0.as_str() {
            "" if is_nacos_api(relative) => relative,
            "" => return None,
            context_path => strip_segments(relative, context_path)?,
        };
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(format!("{DEFAULT_NACOS_CONTEXT_PATH}/{rest}").parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

fn is_nacos_api(relative: &str) -> bool {
    NACOS_API_PATHS
        .into_iter()
        .any(|path| strip_segments(relative, path).is_some())
}

/// What follows `prefix` and its slash, if `target` starts with these whole segments.
fn strip_segments<'t>(target: &'t str, prefix: &str) -> Option<&'t str> {
    let rest = target.strip_prefix(prefix)?;
    (rest.is_empty() || rest.starts_with(['/', '?'])).then(|| rest.trim_start_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_below_the_context_path_are_rewritten() {
        for (context_path, target, expected) in [
            ("/", "/v2/a?b=c", Some("/nacos/v2/a?b=c")),
            ("/", "///v2/a", Some("/nacos/v2/a")),
            ("/", "/nacos/v2/a", None),
            ("/", "/nacos", None),
            ("/", "/v1/cs/configs", Some("/nacos/v1/cs/configs")),
            ("/", "/serverlist?a=b", Some("/nacos/serverlist?a=b")),
            ("/", "/", None),
            ("/", "/login", None),
            ("/", "/v1/configs", None),
            ("/", "/eureka/apps", None),
            ("/registry", "/registry", Some("/nacos/")),
            ("/registry", "//registry/v2/a", Some("/nacos/v2/a")),
            ("/registry", "http://h/registry/v2/a", Some("http://h/nacos/v2/a")),
            ("/registry", "/registry2/v2/a", None),
            ("/registry", "/nacos/v2/a", None),
            ("/nacos/east", "/nacos/east/v2/a", Some("/nacos/v2/a")),
        ] {
            let uri = NacosContextPath::new(context_path)
                .unwrap()
                .rewritten(&target.parse().unwrap());
            assert_eq!(uri.map(|uri| uri.to_string()).as_deref(), expected, "{target}");
        }
    }
}
