//! Hides passwords and keys from viewers.

use std::borrow::Cow;
use std::collections::HashSet;

use orana_access::Caller;
use orana_api::{ContentBytes, Message, masked_lines, message};
use orana_catalog::{ConfigId, Service};
use orana_core::{ServiceUrl, mentions_secret};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_transport::{ApiError, ApiResult};

pub(crate) use orana_api::MASK;
pub use orana_core::is_secret_name;

/// They end the name in a line.
const SEPARATORS: [char; 3] = ['=', ':', '>'];

/// Whether the caller may see the secrets in a config.
pub fn sees_config_secrets(caller: &Caller, id: &ConfigId) -> bool {
    caller.sees_secrets(|reader| id.is_visible(&[], reader))
}

/// Whether the caller may see the secrets in the URLs and metadata of a service.
pub fn sees_service_secrets(caller: &Caller, service: &Service) -> bool {
    caller.sees_secrets(|reader| service.is_visible(reader))
}

/// Whether the caller may see the secrets in a ZooKeeper node.
pub fn sees_node_secrets(caller: &Caller, path: &str) -> bool {
    caller.sees_secrets(|reader| reader.sees(PUBLIC_NAMESPACE, path))
}

/// Leaves out the parameters of a URL in the name of a node, if they may have a secret.
pub fn mask_node_name(name: &str) -> String {
    if name.contains("%40") || name.contains('@') {
        return MASK.to_owned();
    }
    match name.split_once("%3F").or_else(|| name.split_once('?')) {
        Some((address, parameters)) if has_secret_parameter(parameters) => format!("{address}%3F{MASK}"),
        _ => name.to_owned(),
    }
}

/// Short names, such as `sk`, are secret only as a whole name, so each one is checked by itself.
fn has_secret_parameter(query: &str) -> bool {
    let query = query.replace("%26", "&").replace("%3D", "=");
    let mut names = query.split('&').filter_map(|parameter| parameter.split('=').next());
    is_secret_name(&query) || names.any(is_secret_name)
}

fn is_secret_line(line: &str) -> bool {
    mentions_secret(line) || has_password(line) || is_secret_name(name_of_line(line).trim_end_matches(SEPARATORS))
}

/// Whether a word is a URL with a user and a password.
fn has_password(text: &str) -> bool {
    let is_login = |word: &str| word.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
    text.split(' ').any(is_login)
}

/// Whether a parameter or an entry of metadata needs the mask.
pub fn is_secret_entry(name: &str, value: &str) -> bool {
    is_secret_name(name) || has_password(value)
}

/// Formats a Dubbo URL. Without `sees_secrets`, its credentials and secret parameters are masked.
pub fn mask_url(url: &ServiceUrl, sees_secrets: bool) -> String {
    if sees_secrets {
        return url.full_text();
    }
    without_secrets(url, is_secret_entry).map_or_else(|| MASK.to_owned(), |masked| masked.full_text())
}

/// The URL with a mask for its password, and for each parameter for whose name and value `is_secret` holds. `None` if the
/// masked URL is invalid.
pub fn without_secrets(url: &ServiceUrl, is_secret: fn(&str, &str) -> bool) -> Option<ServiceUrl> {
    // The log format hides the password, but clients do not recognize its shorter mask in parameters.
    let logged = ServiceUrl::parse(&url.to_string()).ok()?;
    let parameters = url
        .parameters()
        .map(|(name, value)| (name, if is_secret(name, value) { MASK } else { value }));
    Some(logged.edit().extend(parameters).build())
}

/// The start of a line up to its value. Properties can have a space for a separator.
fn name_of_line(line: &str) -> &str {
    let text = line.trim_start();
    let depth = line.len() - text.len();
    if let Some((word, rest)) = text.split_once([' ', '\t'])
        && !word.contains(SEPARATORS)
        && !rest.trim_start().starts_with(SEPARATORS)
        && is_secret_name(word)
    {
        return line.split_at(depth + word.len() + 1).0;
    }
    line.split_at(line.find(SEPARATORS).map_or(depth, |at| at + 1)).0
}

fn depth_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The shape of a line that names a secret.
#[derive(Clone, Copy)]
struct SecretLine {
    depth: usize,
    ends_with_json_name: bool,
}

impl SecretLine {
    fn of(line: &str) -> SecretLine {
        SecretLine {
            depth: depth_of(line),
            ends_with_json_name: line.trim_end().ends_with("\":"),
        }
    }

    /// Whether `line` has the value of the secret, or a part of it.
    fn is_continued_by(self, line: &str) -> bool {
        let text = line.trim_start();
        let is_json_value = self.ends_with_json_name && text.starts_with('"') && !text.contains("\":");
        let is_sibling_value = text.starts_with("- ") || text.starts_with("<value") || is_json_value;
        depth_of(line) > self.depth || (depth_of(line) == self.depth && is_sibling_value)
    }
}

/// Masks the value of each line that mentions a secret or has a URL with a user, and the lines that continue it.
pub fn mask_text(text: &str, sees_secrets: bool) -> Cow<'_, str> {
    if sees_secrets {
        return text.into();
    }
    let mut masked = String::with_capacity(text.len());
    let mut secret_line: Option<SecretLine> = None;
    for line in text.split_inclusive('\n') {
        if line.trim().is_empty() {
            masked.push_str(line);
        } else if secret_line.is_some_and(|named| named.is_continued_by(line)) {
            let indentation = line.split_at(depth_of(line)).0;
            masked.extend([indentation, MASK, "\n"]);
        } else if is_secret_line(line) {
            secret_line = Some(SecretLine::of(line));
            masked.extend([name_of_line(line), MASK, "\n"]);
        } else {
            secret_line = None;
            masked.push_str(line);
        }
    }
    masked.into()
}

/// Like [`mask_text`], for the reason why a client has rejected a config. A parser may quote the content.
pub fn mask_reason(reason: &str, sees_secrets: bool) -> String {
    mask_text(reason, sees_secrets).trim_end().to_owned()
}

/// Like [`mask_text`], for content that a client may save. Lines without a secret keep their exact bytes.
pub fn mask_content(content: &ContentBytes, sees_secrets: bool) -> ContentBytes {
    if sees_secrets {
        return content.clone();
    }
    let view = content.display();
    let masked_view = mask_text(&view, false);
    let lines = content.as_bytes().split_inclusive(|byte| *byte == b'\n');
    let mut masked = Vec::with_capacity(content.len());
    for (line, (shown, masked_line)) in lines.zip(view.lines().zip(masked_view.lines())) {
        if shown == masked_line {
            masked.extend_from_slice(line);
            continue;
        }
        // A name that is not UTF-8 has escapes in the view. It is masked along with its value.
        let name = masked_line.strip_suffix(MASK).unwrap_or_default().as_bytes();
        if line.starts_with(name) {
            masked.extend_from_slice(name);
        }
        masked.extend_from_slice(MASK.as_bytes());
        masked.push(b'\n');
    }
    masked.into()
}

/// Checks content that replaces `before` for masks that were copied from a viewer's page. Returns a warning for a new
/// line that only looks masked.
///
/// # Errors
/// If a secret in `before` would be replaced by its mask.
pub fn check_masks(key: &str, before: &str, after: &str) -> ApiResult<Option<Message>> {
    let known: HashSet<&str> = masked_lines(before).map(|(_, line)| line).collect();
    let added = Vec::from_iter(masked_lines(after).filter(|(_, line)| !known.contains(line)));
    let describe = |(number, _): &(usize, &str)| {
        message!(
            AddsMask,
            "line {line} of `{key}` has the mask that viewers see instead of a secret; clients would get the mask",
            line = number,
            key = key
        )
    };
    if added.is_empty() {
        return Ok(None);
    }
    let shown_to_viewers = mask_text(before, false);
    // An editor may have reformatted the copy.
    let without_spaces = |line: &str| String::from_iter(line.split_whitespace());
    let masked: HashSet<String> = masked_lines(&shown_to_viewers)
        .map(|(_, line)| without_spaces(line))
        .collect();
    match added.iter().find(|(_, line)| masked.contains(&without_spaces(line))) {
        Some(written_back) => Err(ApiError::invalid("content", describe(written_back))),
        None => Ok(added.first().map(describe)),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn masking_keeps_the_bytes_of_other_lines() {
        let content = b"a=\xe9\r\n\npassword=\xe9\n\xe9.token=s3\nb=\xd6\xd0".to_vec().into();
        let masked = super::mask_content(&content, false);
        assert_eq!(masked.as_bytes(), b"a=\xe9\r\n\npassword=******\n******\nb=\xd6\xd0");
    }

    #[test]
    fn only_operators_see_the_secrets_of_a_url() {
        let url = "dubbo://ada:s3@h:1/a.B?token=s3&weight=5&db=a:s3@h".parse().unwrap();
        let masked = super::mask_url(&url, false);
        assert!(!masked.contains("s3") && masked.contains("weight=5"), "{masked}");
        assert!(masked.contains(&format!("token={}", super::MASK)), "{masked}");
        assert_eq!(super::mask_url(&url, true).matches("s3").count(), 3);
    }

    #[test]
    fn secrets_of_all_formats_are_masked() {
        let text = concat!(
            "pool=5\ndb.Password=s3\nurl: mysql://a:s3@h\nprivate-key: |\n  s3\n{\"a\":1,\"apiKey\":\"s3\"}\n",
            "<pwd>s3</pwd>\npasswords:\n- s3\ndsn: a:s3@tcp(db)\nAuthorization: Bearer s3\n",
            "redis.pass=s3\noss.ak = s3\njwt.key: s3\n数据库密码=s3\ndb.password s3==\n",
            "<name>password</name>\n<value>s3</value>\n\"password\":\n\"s3\",\nbypass: 1\nport: 1"
        );
        let masked = super::mask_text(text, false);
        assert!(
            !masked.contains("s3")
                && masked.starts_with("pool=5\ndb.Password=*")
                && masked.ends_with("bypass: 1\nport: 1"),
            "{masked}"
        );
    }

    #[test]
    fn the_name_of_a_node_shows_no_credentials_or_secret_parameters() {
        for (case, name, expected) in [
            ("no URL", "token-1", "token-1"),
            ("harmless parameters", "a.B%3Fweight%3D5", "a.B%3Fweight%3D5"),
            ("a secret parameter", "a.B%3Ftoken%3Ds3%26weight%3D5", "a.B%3F******"),
            ("a short secret name", "a.B%3Fweight%3D5%26sk%3Ds3", "a.B%3F******"),
            ("a URL that is not encoded", "a.B?password=s3", "a.B%3F******"),
            ("credentials", "dubbo%3A%2F%2Fada%3As3%40h", "******"),
            ("credentials that are not encoded", "ada:s3@h", "******"),
        ] {
            assert_eq!(super::mask_node_name(name), expected, "{case}");
        }
    }

    #[test]
    fn a_mask_that_replaces_a_secret_is_rejected_and_another_new_mask_gets_a_warning() {
        for (case, before, after, expected) in [
            ("a new secret", "password=s3", "password=s4", "accepted"),
            ("an old mask", "pwd=******\na=1", "pwd=******\na=2", "accepted"),
            ("a viewer's copy", "pwd=s3\na=1", "pwd=******\na=2", "rejected"),
            ("a reformatted copy", "pwd: s3", "pwd: ******", "rejected"),
            ("other line endings", "pwd=s3\n", "pwd=******\r\n", "rejected"),
            ("after another mask", "pwd=s3", "a=******\npwd=******", "rejected"),
            ("a new line", "pwd=s3", "pwd=s3\ntoken=******", "warning"),
            ("a value that is no secret", "a=1", "a=******", "warning"),
            ("a new config", "", "pwd=******", "warning"),
        ] {
            let outcome = match super::check_masks("shop.properties", before, after) {
                Ok(None) => "accepted",
                Ok(Some(_)) => "warning",
                Err(_) => "rejected",
            };
            assert_eq!(outcome, expected, "{case}");
        }
    }
}
