//! Writes the documents of Eureka's REST interface, as JSON or as XML. Both have the same elements in the
//! same order, so each document is described once.
//!
//! Java's decoders are strict: they load the classes that `@class` names, and expect certain numbers as text.

use std::fmt::Write;

use quick_xml::escape::partial_escape;

use super::instance::{ActionType, DataCenter, InstanceInfo, InstancePort, InstanceStatus, LeaseInfo, MetadataEntries};

/// The class of a private data center. Java decoders load the class by name, so it must be this one.
const DATA_CENTER_CLASS: &str = "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo";
/// The class of Amazon's data centers, which have metadata.
const AMAZON_CLASS: &str = "com.netflix.appinfo.AmazonInfo";
/// The class of a map without entries.
const EMPTY_MAP_CLASS: &str = "java.util.Collections$EmptyMap";

/// The syntax of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DocumentFormat {
    /// For clients that accept JSON.
    Json,
    /// For all others.
    Xml,
}

/// Which fields of an instance a document contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InstanceDetail {
    /// All of them.
    Full,
    /// Those that callers need, for clients that ask for it.
    Compact,
    /// Those that differ from their defaults, without the metadata. For storing an instance.
    Sparse,
}

/// The list of all instances, or of the changed ones.
#[derive(Clone, Copy, Debug)]
pub struct ApplicationsHead<'a> {
    /// Clients ignore it, unless it is negative.
    pub version: i64,
    /// The hash of the whole registry.
    pub hash_code: &'a str,
}

impl DocumentFormat {
    /// The media type.
    pub fn content_type(self) -> &'static str {
        match self {
            DocumentFormat::Json => "application/json",
            DocumentFormat::Xml => "application/xml",
        }
    }

    /// Encodes one application, for [`DocumentFormat::applications`] or [`DocumentFormat::application`].
    pub fn encode_application<'i>(
        self,
        detail: InstanceDetail,
        name: &str,
        instances: impl IntoIterator<Item = (&'i InstanceInfo, ActionType)>,
    ) -> String {
        let mut out = DocumentWriter::new(self);
        out.open_item("application");
        out.text("name", name);
        out.open_list("instance");
        for (instance, action) in instances {
            out.open_item("instance");
            write_instance(&mut out, instance, action, detail);
            out.close("instance");
        }
        out.close_list();
        out.close("application");
        out.text
    }

    /// The document with one application.
    pub fn application(self, application: &str) -> String {
        match self {
            DocumentFormat::Json => format!("{{\"application\":{application}}}"),
            DocumentFormat::Xml => application.to_owned(),
        }
    }

    /// The document with several applications.
    pub fn applications<'a>(
        self,
        head: ApplicationsHead<'_>,
        applications: impl Iterator<Item = &'a str> + Clone,
    ) -> String {
        let mut out = DocumentWriter::new(self);
        let length: usize = applications.clone().map(|application| application.len() + 1).sum();
        out.text.reserve(length + 200);
        if self == DocumentFormat::Json {
            out.text.push('{');
        }
        out.open("applications", None);
        // Both names contain an underscore, which Java's codecs escape.
        out.text("versions__delta", &head.version.to_string());
        out.text("apps__hashcode", head.hash_code);
        out.open_list("application");
        for application in applications {
            out.separate();
            out.text.push_str(application);
        }
        out.close_list();
        out.close("applications");
        if self == DocumentFormat::Json {
            out.text.push('}');
        }
        out.text
    }

    /// The document with one instance.
    pub fn instance(self, instance: &InstanceInfo, detail: InstanceDetail) -> String {
        let instance = self.bare_instance(instance, detail);
        match self {
            DocumentFormat::Json => format!("{{\"instance\":{instance}}}"),
            DocumentFormat::Xml => instance,
        }
    }

    /// An instance as a part of another document.
    pub(super) fn bare_instance(self, instance: &InstanceInfo, detail: InstanceDetail) -> String {
        let mut out = DocumentWriter::new(self);
        out.open_item("instance");
        write_instance(&mut out, instance, instance.action, detail);
        out.close("instance");
        out.text
    }
}

fn write_instance(out: &mut DocumentWriter, instance: &InstanceInfo, action: ActionType, detail: InstanceDetail) {
    let is_full = detail == InstanceDetail::Full;
    let is_sparse = detail == InstanceDetail::Sparse;
    // Fields that compact documents do not contain, and others. `is_default` omits them from sparse ones.
    let in_full = |is_default: bool| is_full || (is_sparse && !is_default);
    let in_compact = |is_default: bool| !is_sparse || !is_default;
    out.text("instanceId", &instance.instance_id);
    out.text("hostName", &instance.host_name);
    if !is_sparse {
        out.text("app", &instance.app);
    }
    out.text("ipAddr", &instance.ip_addr);
    out.text("status", instance.status.name());
    if in_full(instance.overridden_status == InstanceStatus::Unknown) {
        let name = match out.format {
            DocumentFormat::Json => "overriddenStatus",
            DocumentFormat::Xml => "overriddenstatus",
        };
        out.text(name, instance.overridden_status.name());
    }
    out.port("port", instance.port);
    if in_compact(instance.secure_port == InstancePort::default()) {
        out.port("securePort", instance.secure_port);
    }
    if is_full {
        out.number("countryId", 1);
    }
    if in_compact(instance.data_center == DataCenter::MyOwn) {
        write_data_center(out, &instance.data_center);
    }
    if in_full(instance.lease == LeaseInfo::default()) {
        write_lease(out, &instance.lease);
    }
    if is_full {
        write_metadata(out, &instance.metadata);
    }
    let optional = [
        ("homePageUrl", &instance.home_page_url, true),
        ("statusPageUrl", &instance.status_page_url, true),
        ("healthCheckUrl", &instance.health_check_url, true),
        ("secureHealthCheckUrl", &instance.secure_health_check_url, true),
        ("vipAddress", &instance.vip_address, false),
        ("secureVipAddress", &instance.secure_vip_address, false),
    ];
    for (name, value, only_in_full) in optional {
        if let Some(value) = value
            && (!only_in_full || detail != InstanceDetail::Compact)
        {
            out.text(name, value);
        }
    }
    if in_full(!instance.is_coordinating_server) {
        out.text(
            "isCoordinatingDiscoveryServer",
            &instance.is_coordinating_server.to_string(),
        );
    }
    match detail {
        InstanceDetail::Full => out.text("lastUpdatedTimestamp", &instance.last_updated.to_string()),
        InstanceDetail::Compact => out.number("lastUpdatedTimestamp", instance.last_updated),
        InstanceDetail::Sparse => {}
    }
    if detail != InstanceDetail::Compact {
        out.text("lastDirtyTimestamp", &instance.last_dirty.to_string());
    }
    if !is_sparse {
        out.text("actionType", action.name());
    }
    if let Some(name) = &instance.asg_name {
        out.text("asgName", name);
    }
    if let Some(group) = &instance.app_group
        && detail != InstanceDetail::Compact
    {
        out.text("appGroupName", group);
    }
}

fn write_data_center(out: &mut DocumentWriter, data_center: &DataCenter) {
    let (class, name) = match data_center {
        DataCenter::MyOwn => (DATA_CENTER_CLASS, "MyOwn"),
        DataCenter::Netflix => (DATA_CENTER_CLASS, "Netflix"),
        DataCenter::Amazon(_) => (AMAZON_CLASS, "Amazon"),
    };
    out.open("dataCenterInfo", Some(class));
    // Java's decoder needs the name before the metadata.
    out.text("name", name);
    if let DataCenter::Amazon(metadata) = data_center {
        write_metadata(out, metadata);
    }
    out.close("dataCenterInfo");
}

fn write_lease(out: &mut DocumentWriter, lease: &LeaseInfo) {
    out.open("leaseInfo", None);
    out.number("renewalIntervalInSecs", lease.renewal_interval);
    out.number("durationInSecs", lease.duration);
    out.number("registrationTimestamp", lease.registered_at);
    out.number("lastRenewalTimestamp", lease.renewed_at);
    out.number("evictionTimestamp", 0);
    out.number("serviceUpTimestamp", lease.up_since);
    out.close("leaseInfo");
}

fn write_metadata(out: &mut DocumentWriter, metadata: &MetadataEntries) {
    // Java would load the class that this key names.
    let mut entries = metadata.iter().filter(|(key, _)| *key != "@class").peekable();
    out.open("metadata", entries.peek().is_none().then_some(EMPTY_MAP_CLASS));
    for (key, value) in entries {
        out.entry(key, value);
    }
    out.close("metadata");
}

/// Appends elements to a document. The caller closes what it has opened.
struct DocumentWriter {
    format: DocumentFormat,
    text: String,
}

impl DocumentWriter {
    fn new(format: DocumentFormat) -> DocumentWriter {
        DocumentWriter {
            format,
            text: String::new(),
        }
    }

    /// Writes the comma between two JSON values.
    fn separate(&mut self) {
        if self.format == DocumentFormat::Json && !matches!(self.text.as_bytes().last(), None | Some(b'{' | b'[')) {
            self.text.push(',');
        }
    }

    /// Starts a field with an object. `class` is the Java class of the object, if its decoder needs it.
    fn open(&mut self, name: &str, class: Option<&str>) {
        self.separate();
        // Writing to a string does not fail.
        let _ = match (self.format, class) {
            (DocumentFormat::Json, None) => write!(self.text, "\"{name}\":{{"),
            (DocumentFormat::Json, Some(class)) => write!(self.text, "\"{name}\":{{\"@class\":\"{class}\""),
            (DocumentFormat::Xml, None) => write!(self.text, "<{name}>"),
            (DocumentFormat::Xml, Some(class)) => write!(self.text, "<{name} class=\"{class}\">"),
        };
    }

    /// Starts an object in a list.
    fn open_item(&mut self, name: &str) {
        self.separate();
        let _ = match self.format {
            DocumentFormat::Json => write!(self.text, "{{"),
            DocumentFormat::Xml => write!(self.text, "<{name}>"),
        };
    }

    fn close(&mut self, name: &str) {
        let _ = match self.format {
            DocumentFormat::Json => write!(self.text, "}}"),
            DocumentFormat::Xml => write!(self.text, "</{name}>"),
        };
    }

    /// Starts a list. In XML, its items follow one another without an element of their own.
    fn open_list(&mut self, name: &str) {
        if self.format == DocumentFormat::Json {
            self.separate();
            let _ = write!(self.text, "\"{name}\":[");
        }
    }

    fn close_list(&mut self) {
        if self.format == DocumentFormat::Json {
            self.text.push(']');
        }
    }

    fn text(&mut self, name: &str, value: &str) {
        self.separate();
        match self.format {
            DocumentFormat::Json => {
                let _ = write!(self.text, "\"{name}\":");
                push_json_text(&mut self.text, value);
            }
            DocumentFormat::Xml => {
                let _ = write!(self.text, "<{name}>");
                push_xml_text(&mut self.text, value);
                let _ = write!(self.text, "</{name}>");
            }
        }
    }

    /// Writes a field whose name was chosen by a client.
    fn entry(&mut self, key: &str, value: &str) {
        match self.format {
            DocumentFormat::Json => {
                self.separate();
                push_json_text(&mut self.text, key);
                self.text.push(':');
                push_json_text(&mut self.text, value);
            }
            DocumentFormat::Xml => self.text(&encode_element_name(key), value),
        }
    }

    fn number(&mut self, name: &str, value: u64) {
        self.separate();
        let _ = match self.format {
            DocumentFormat::Json => write!(self.text, "\"{name}\":{value}"),
            DocumentFormat::Xml => write!(self.text, "<{name}>{value}</{name}>"),
        };
    }

    fn port(&mut self, name: &str, InstancePort { number, enabled }: InstancePort) {
        self.separate();
        let _ = match self.format {
            DocumentFormat::Json => write!(self.text, "\"{name}\":{{\"$\":{number},\"@enabled\":\"{enabled}\"}}"),
            DocumentFormat::Xml => write!(self.text, "<{name} enabled=\"{enabled}\">{number}</{name}>"),
        };
    }
}

fn push_json_text(out: &mut String, value: &str) {
    out.push('"');
    let mut rest = value;
    while let Some(at) = rest.find(|c: char| matches!(c, '"' | '\\') || c < ' ') {
        let (plain, escaped) = rest.split_at(at);
        out.push_str(plain);
        let mut characters = escaped.chars();
        let _ = match characters.next() {
            Some(c @ ('"' | '\\')) => write!(out, "\\{c}"),
            c => write!(out, "\\u{:04x}", c.map_or(0, u32::from)),
        };
        rest = characters.as_str();
    }
    out.push_str(rest);
    out.push('"');
}

fn push_xml_text(out: &mut String, value: &str) {
    // XML cannot contain them. One such value would hide all instances from its readers.
    let is_forbidden = |c: char| (c < ' ' && !matches!(c, '\t' | '\n')) || matches!(c, '\u{fffe}' | '\u{ffff}');
    let escaped = partial_escape(value);
    if value.contains(is_forbidden) {
        // A carriage return is escaped, and has the spelling of Java's codec.
        out.push_str(&escaped.replace("&#13;", "&#xd;").replace(is_forbidden, "\u{fffd}"));
    } else {
        out.push_str(&escaped);
    }
}

/// Encodes a key as the name of an element, like Java's codec.
fn encode_element_name(key: &str) -> String {
    let mut name = String::with_capacity(key.len() + 4);
    for (at, c) in key.chars().enumerate() {
        match c {
            '$' => name.push_str("_-"),
            '_' => name.push_str("__"),
            c if c.is_ascii_alphabetic() || (at > 0 && (c.is_ascii_digit() || matches!(c, '.' | '-'))) => name.push(c),
            c => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    let _ = write!(name, "_.{unit:04x}");
                }
            }
        }
    }
    match name.is_empty() {
        // An element needs a name.
        true => "_.0000".to_owned(),
        false => name,
    }
}

/// Reverses [`encode_element_name`].
pub(super) fn decode_element_name(name: &str) -> String {
    let mut units = Vec::with_capacity(name.len());
    let mut rest = name;
    while let Some((plain, escaped)) = rest.split_once('_') {
        units.extend(plain.encode_utf16());
        let hexadecimal = escaped.strip_prefix('.').and_then(|digits| digits.get(..4));
        let unit = hexadecimal.and_then(|digits| u16::from_str_radix(digits, 16).ok());
        rest = match (escaped.as_bytes().first(), unit) {
            (Some(b'-'), _) => {
                units.push(u16::from(b'$'));
                escaped.get(1..).unwrap_or_default()
            }
            (Some(b'.'), Some(unit)) => {
                units.extend((unit != 0).then_some(unit));
                escaped.get(5..).unwrap_or_default()
            }
            (first, _) => {
                units.push(u16::from(b'_'));
                escaped.get(usize::from(first == Some(&b'_'))..).unwrap_or_default()
            }
        };
    }
    units.extend(rest.encode_utf16());
    String::from_utf16_lossy(&units)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_key_survives_as_the_name_of_an_element(key in any::<String>()) {
            let name = encode_element_name(&key);
            prop_assert!(!name.contains(['<', '>', '&', ' ', '/', '"', '=']), "{name}");
            prop_assert_eq!(decode_element_name(&name), key.replace('\0', ""));
        }
    }

    #[test]
    fn a_text_is_escaped_and_loses_what_xml_cannot_contain() {
        let mut text = String::new();
        push_xml_text(&mut text, "<a> \"&#13;'\t\r\n\0\u{ffff}");
        assert_eq!(text, "&lt;a&gt; \"&amp;#13;'\t&#xd;\n\u{fffd}\u{fffd}");
    }

    #[test]
    fn names_are_escaped_like_in_java() {
        assert_eq!(encode_element_name("a_b$c"), "a__b_-c");
        assert_eq!(encode_element_name("dubbo.url.0"), "dubbo.url.0");
        assert_eq!(encode_element_name("1 x"), "_.0031_.0020x");
        // A key that was not escaped.
        assert_eq!(decode_element_name("a_b"), "a_b");
    }
}
