//! Format of an access log line:
//!
//! ```text
//! [received] -> [answered] caller:port -> host:port - group/interface:version method(types) arguments
//! ```

use std::fmt::Write;
use std::net::SocketAddr;

use chrono::{DateTime, TimeZone};
use orana_core::{Invocation, ServiceUrl};

use crate::call_context::CallContext;

/// Longer lines are truncated.
const MAX_LINE_BYTES: usize = 8 * 1024;

/// The content of a line.
pub(super) struct AccessLogLine<'a, Z: TimeZone> {
    pub(super) received_at: DateTime<Z>,
    pub(super) responded_at: DateTime<Z>,
    pub(super) caller: Option<SocketAddr>,
    pub(super) url: &'a ServiceUrl,
    pub(super) invocation: &'a Invocation,
    pub(super) call_context: &'a dyn CallContext,
}

impl<Z: TimeZone> AccessLogLine<'_, Z> {
    /// Formats the line.
    pub(super) fn format(&self) -> String {
        let mut text = String::with_capacity(256);
        let time = |at: &DateTime<Z>| at.naive_local().format("[%Y-%m-%d %H:%M:%S%.6f]");
        // Writing to a string cannot fail.
        let _ = write!(text, "{} -> {}", time(&self.received_at), time(&self.responded_at));
        let _ = match self.caller {
            Some(caller) => write!(text, " {}:{}", caller.ip(), caller.port()),
            None => write!(text, " local:0"),
        };
        let _ = write!(text, " -> {} - ", self.url.address());
        if let Some(key) = self.url.service_key() {
            let _ = write!(text, "{key}");
        }
        text.push(' ');
        text.push_str(self.invocation.method_name());
        text.push('(');
        write_types(&self.invocation.method().descriptor, &mut text);
        text.push_str(") ");
        self.call_context
            .write_arguments(self.invocation.arguments(), &mut text);
        if text.len() > MAX_LINE_BYTES {
            text.truncate(text.floor_char_boundary(MAX_LINE_BYTES));
            text.push('…');
        }
        // Replace control characters, so that names and arguments cannot start a new line.
        if text.contains(char::is_control) {
            text = text.replace(char::is_control, " ");
        }
        text
    }
}

/// Writes the types of a descriptor in the format of Java's `Class.getName`: `java.lang.String,int,[J`.
fn write_types(descriptor: &str, out: &mut String) {
    let mut rest = descriptor;
    let mut first = true;
    while let Some(character) = rest.trim_start_matches('[').chars().next() {
        let arrays = rest.len() - rest.trim_start_matches('[').len();
        let length = match character {
            'L' => rest.find(';').map_or(rest.len(), |end| end + 1),
            character => arrays + character.len_utf8(),
        };
        let (current, others) = rest.split_at(length);
        rest = others;
        if !std::mem::take(&mut first) {
            out.push(',');
        }
        match (arrays, current) {
            (0, "Z") => out.push_str("boolean"),
            (0, "B") => out.push_str("byte"),
            (0, "C") => out.push_str("char"),
            (0, "S") => out.push_str("short"),
            (0, "I") => out.push_str("int"),
            (0, "J") => out.push_str("long"),
            (0, "F") => out.push_str("float"),
            (0, "D") => out.push_str("double"),
            (0, class) => {
                let class = class.strip_prefix('L').unwrap_or(class);
                out.push_str(&class.strip_suffix(';').unwrap_or(class).replace('/', "."));
            }
            (_, array) => out.push_str(&array.replace('/', ".")),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;
    use std::sync::Arc;

    use chrono::FixedOffset;
    use orana_core::{EncodedArguments, ServiceKey, ServiceMethod};

    use super::*;
    use crate::testing::invokers::url;

    /// Writes the text of the first argument as it is.
    struct RawArguments;

    impl CallContext for RawArguments {
        fn write_arguments(&self, arguments: &EncodedArguments, out: &mut String) {
            out.push_str(&arguments.text(0).unwrap());
        }
    }

    fn line(descriptor: &str, argument: &'static str, offset: i32) -> String {
        let method = ServiceMethod::new(ServiceKey::new("i", None, None), "say", descriptor);
        let text: fn(&[u8], usize) -> Option<Cow<'_, str>> =
            |bytes, index| (index == 0).then(|| String::from_utf8_lossy(bytes));
        let invocation = Invocation::new(Arc::new(method), EncodedArguments::new(argument.into(), 1, text));
        let zone = FixedOffset::east_opt(offset).unwrap();
        let at = |micros| DateTime::from_timestamp_micros(micros).unwrap().with_timezone(&zone);
        let line = AccessLogLine {
            received_at: at(1_769_903_999_000_042),
            responded_at: at(1_769_904_000_500_000),
            caller: Some(([10, 0, 0, 9], 4321).into()),
            url: &url("group=g&version=1"),
            invocation: &invocation,
            call_context: &RawArguments,
        };
        line.format()
    }

    #[test]
    fn a_line_contains_times_addresses_service_method_and_arguments() {
        assert_eq!(
            line("Ljava/lang/String;I", "bob", 0),
            "[2026-01-31 23:59:59.000042] -> [2026-02-01 00:00:00.500000] 10.0.0.9:4321 -> 127.0.0.1:20880 - g/i:1 \
             say(java.lang.String,int) bob"
        );
        assert!(line("", "bob", 8 * 3_600).starts_with("[2026-02-01 07:59:59.000042]"));
    }

    #[test]
    fn arguments_cannot_add_lines_and_long_lines_are_truncated() {
        let odd = line("", "a\n\u{7}\u{85}b", 0);
        assert!(odd.ends_with("say() a   b"), "{odd}");
        let long = "x".repeat(100_000).leak();
        assert!(line("", long, 0).len() < MAX_LINE_BYTES + 8);
    }

    #[test]
    fn types_have_the_names_of_java() {
        let named = |descriptor| {
            let mut out = String::new();
            write_types(descriptor, &mut out);
            out
        };
        assert_eq!(named(""), "");
        assert_eq!(named("ZBCSIJFD"), "boolean,byte,char,short,int,long,float,double");
        assert_eq!(named("[[J[Ljava/util/List;Z"), "[[J,[Ljava.util.List;,boolean");
        for broken in ["L", "[", "[[", "Lx", "é", "[é", "[L"] {
            named(broken);
        }
    }
}
