//! Service URLs as objects of Java's class `URL`. They occur as arguments of calls, mainly to and from
//! a registry that is itself a service (`RegistryService`).
//!
//! | class | fields | decoded | encoded |
//! |---|---|---|---|
//! | `com.alibaba.dubbo.common.URL` (2.6) | parts, and a map of parameters | yes | yes |
//! | `org.apache.dubbo.common.URL` (2.7) | the same, and parameters by method | yes | yes |
//! | `ServiceConfigURL` with `URLPlainParam` (3.x) | an address, and a map of parameters | yes | no |
//! | other URLs of 3.x | parameters as indexes into a table of the sender's process | no | no |

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use orana_core::{ServiceUrl, UrlParts};

use crate::hessian::{
    ClassField, ClassLayout, DecodeError, Decoder, EncodeError, Encoder, FromHessian, HessianKind, ToHessian,
};

/// The classes of `URL.toSerializableURL`, with which Dubbo 3.0 to 3.2 report to a monitor.
const DUBBO_3_URL: &str = "org.apache.dubbo.common.url.component.ServiceConfigURL";
const PLAIN_PARAMETERS: &str = "org.apache.dubbo.common.url.component.URLPlainParam";

/// Maximum length of a class name in an error.
const MAX_CLASS_NAME_BYTES: usize = 100;

/// Maximum number of URLs that are decoded from a list, far above the number of providers of a real
/// service.
pub const MAX_LIST_URLS: usize = 100_000;

/// Maximum total text of the URLs in a list. A list can repeat a long URL by reference, which costs the
/// sender only two bytes each time.
pub const MAX_LIST_BYTES: usize = 128 << 20;

/// The Java package of a Dubbo version. Peers with one package do not know the classes and interfaces
/// of the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum JavaPackage {
    /// `org.apache.dubbo`: 2.7 and later.
    Apache,
    /// `com.alibaba.dubbo`: up to 2.6.
    Alibaba,
}

/// A URL to be encoded as a Java object.
#[derive(Debug, Clone, Copy)]
pub struct UrlObject<'a> {
    /// The URL. All parts are encoded, including the password.
    pub url: &'a ServiceUrl,
    /// The package of the Java class.
    pub package: JavaPackage,
}

/// Why a value is not a URL. The error does not contain any values, since they may be secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UrlObjectError {
    /// The value is not an object, or an object of another class.
    #[error("expected a url object, found {0}")]
    NotAUrl(Box<str>),
    /// An object of Dubbo 3, whose parameters are indexes into a table of the sender's process.
    #[error("the url object of dubbo 3 (`{0}`) cannot be decoded outside of its process")]
    Compressed(Box<str>),
    /// A field has an unexpected type.
    #[error("field `{0}` of the url object is not a {1}")]
    Field(&'static str, &'static str),
    /// More parameters than [`ServiceUrl::MAX_PARAMETERS`].
    #[error("the url has {0} parameters, the limit is {max}", max = ServiceUrl::MAX_PARAMETERS)]
    TooManyParameters(usize),
    /// More text than [`ServiceUrl::MAX_BYTES`].
    #[error("the url has {0} bytes, the limit is {max}", max = ServiceUrl::MAX_BYTES)]
    TooLong(usize),
    /// The list has more than [`MAX_LIST_URLS`] URLs or [`MAX_LIST_BYTES`] bytes. The rest of the list
    /// was skipped.
    #[error("the list of urls is too long, the rest was skipped")]
    ListTooLong,
}

// ------------------------------------------------------------------------------------------------

impl JavaPackage {
    /// Both packages, the newer one first.
    pub const ALL: [JavaPackage; 2] = [JavaPackage::Apache, JavaPackage::Alibaba];

    /// `org.apache.dubbo` or `com.alibaba.dubbo`.
    pub fn name(self) -> &'static str {
        match self {
            JavaPackage::Apache => "org.apache.dubbo",
            JavaPackage::Alibaba => "com.alibaba.dubbo",
        }
    }

    /// The name of the class `URL`.
    pub fn url_class(self) -> &'static str {
        self.layout().class
    }

    /// The interface of a registry that is a service.
    pub fn registry_service(self) -> &'static str {
        match self {
            JavaPackage::Apache => "org.apache.dubbo.registry.RegistryService",
            JavaPackage::Alibaba => "com.alibaba.dubbo.registry.RegistryService",
        }
    }

    /// The callback interface of such a registry.
    pub fn notify_listener(self) -> &'static str {
        match self {
            JavaPackage::Apache => "org.apache.dubbo.registry.NotifyListener",
            JavaPackage::Alibaba => "com.alibaba.dubbo.registry.NotifyListener",
        }
    }

    fn layout(self) -> &'static ClassLayout {
        const PARTS: [ClassField; 7] = [
            ClassField::Named("parameters"),
            ClassField::Named("path"),
            ClassField::Named("port"),
            ClassField::Named("host"),
            ClassField::Named("password"),
            ClassField::Named("username"),
            ClassField::Named("protocol"),
        ];
        static APACHE: ClassLayout = ClassLayout {
            class: "org.apache.dubbo.common.URL",
            fields: &[ClassField::Named("methodParameters"), ClassField::Inherited(&PARTS)],
        };
        static ALIBABA: ClassLayout = ClassLayout {
            class: "com.alibaba.dubbo.common.URL",
            fields: &PARTS,
        };
        match self {
            JavaPackage::Apache => &APACHE,
            JavaPackage::Alibaba => &ALIBABA,
        }
    }
}

impl ToHessian for UrlObject<'_> {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        let url = self.url;
        out.start_declared_object(self.package.layout())?;
        if self.package == JavaPackage::Apache {
            put_method_parameters(url, out);
        }
        out.start_map(None);
        for (key, value) in url.parameters() {
            out.text(key);
            out.text(value);
        }
        out.end_map();
        put_text(url.path(), out);
        out.int(url.port().map_or(0, i32::from));
        for part in [url.host(), url.password(), url.user(), url.protocol()] {
            put_text(part, out);
        }
        Ok(())
    }
}

/// A list of URLs to be encoded as a `java.util.List<URL>`.
#[derive(Debug, Clone, Copy)]
pub struct UrlList<'a> {
    /// The URLs in order.
    pub urls: &'a [ServiceUrl],
    /// The package of the Java class.
    pub package: JavaPackage,
}

impl ToHessian for UrlList<'_> {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_list(None, self.urls.len())?;
        self.urls.iter().try_for_each(|url| {
            let package = self.package;
            UrlObject { url, package }.to_hessian(out)
        })
    }
}

// ------------------------------------------------------------------------------------------------

/// A decoded URL object of either package.
#[derive(Debug, Clone)]
pub struct DecodedUrl {
    /// The URL.
    pub url: ServiceUrl,
}

impl FromHessian for DecodedUrl {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<DecodedUrl, DecodeError> {
        let found = input.peek()?;
        match read_url(input, None)? {
            Ok((url, _)) => Ok(DecodedUrl { url }),
            Err(_) => Err(DecodeError::unexpected("an object of dubbo's class `URL`", found)),
        }
    }
}

/// The URLs of a decoded list. Invalid items are left out and counted. Null is an empty list, and any other
/// value that is not a list is a single item. Limited by [`MAX_LIST_URLS`] and [`MAX_LIST_BYTES`].
#[derive(Debug, Default)]
pub struct DecodedUrlList {
    /// The URLs.
    pub urls: Vec<ServiceUrl>,
    /// Number of invalid items.
    pub skipped: usize,
    /// The index of the first invalid item and the error.
    pub first_skipped: Option<(usize, UrlObjectError)>,
}

/// A URL and the length of its text, or why the value is not a URL.
type UrlResult = Result<(ServiceUrl, usize), UrlObjectError>;

impl FromHessian for DecodedUrlList {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<DecodedUrlList, DecodeError> {
        let mut list = DecodedUrlList::default();
        // Items to which the list refers again, by the number of their container.
        let mut repeated: HashMap<usize, UrlResult> = HashMap::new();
        let (mut bytes, mut is_full) = (0, false);
        let mut read_item = |input: &mut Decoder<'_>| {
            if is_full {
                return input.skip();
            }
            let position = list.urls.len() + list.skipped;
            is_full = position >= MAX_LIST_URLS || bytes > MAX_LIST_BYTES;
            let found = if is_full {
                input.skip()?;
                Err(UrlObjectError::ListTooLong)
            } else if input.peek()? == HessianKind::Reference {
                let number = input.peek_container_number()?;
                if let Some(found) = repeated.get(&number) {
                    input.skip()?;
                    found.clone()
                } else {
                    let found = read_url(input, list.urls.last())?;
                    repeated.entry(number).or_insert(found).clone()
                }
            } else {
                read_url(input, list.urls.last())?
            };
            match found {
                Ok((url, length)) => {
                    bytes += length;
                    list.urls.push(url);
                }
                Err(error) => {
                    list.skipped += 1;
                    list.first_skipped.get_or_insert((position, error));
                }
            }
            Ok(())
        };
        match input.peek()? {
            HessianKind::Null => input.skip()?,
            HessianKind::List => input.list(read_item).map(drop)?,
            _ => read_item(input)?,
        }
        Ok(list)
    }
}

/// Reads a value of any kind. The outer error means that the stream cannot be decoded.
fn read_url(input: &mut Decoder<'_>, neighbor: Option<&ServiceUrl>) -> Result<UrlResult, DecodeError> {
    let here = input.mark();
    let found = input.peek()?;
    let class = input.peek_type()?;
    if let Some(class) = &class
        && (class == DUBBO_3_URL || JavaPackage::ALL.iter().any(|package| package.url_class() == class))
    {
        match read_fields(input, neighbor) {
            Ok(url) => return Ok(url),
            // A field refers to a container of another kind, or the stream is invalid. Then `skip` fails,
            // too.
            Err(_) => input.rewind(here)?,
        }
    }
    let mut is_compressed = false;
    let mut look_for_param = |_: &mut Decoder<'_>, name: &str| {
        is_compressed |= name == "urlParam";
        Ok(false)
    };
    if found != HessianKind::Object || input.fields(&mut look_for_param).is_err() {
        input.rewind(here)?;
        input.skip()?;
    }
    let name = class.map_or_else(|| found.to_string(), Cow::into_owned);
    let name = name
        .get(..name.floor_char_boundary(MAX_CLASS_NAME_BYTES))
        .unwrap_or_default();
    Ok(Err(match is_compressed {
        true => UrlObjectError::Compressed(name.into()),
        false => UrlObjectError::NotAUrl(name.into()),
    }))
}

/// Reads the fields of a URL object.
fn read_fields<'a>(input: &mut Decoder<'a>, neighbor: Option<&ServiceUrl>) -> Result<UrlResult, DecodeError> {
    let (mut parts, mut bytes, mut invalid) = (UrlParts::default(), 0, None);
    let mut read_part = |input: &mut Decoder<'a>, name: &str| {
        let (field, part) = match name {
            "protocol" => ("protocol", &mut parts.protocol),
            "username" => ("username", &mut parts.user),
            "password" => ("password", &mut parts.password),
            "host" => ("host", &mut parts.host),
            "path" => ("path", &mut parts.path),
            "port" | "parameters" if input.null()? => return Ok(true),
            "port" => {
                // Java uses -1 as well for no port.
                let port = read_if(input, &[HessianKind::Int, HessianKind::Long], Decoder::integer)?;
                match port.and_then(|port| u16::try_from(port.max(0)).ok()) {
                    Some(port) => parts.port = port,
                    None => invalid = Some(UrlObjectError::Field("port", "port")),
                }
                return Ok(true);
            }
            "parameters" => {
                let map = read_if(input, &[HessianKind::Map, HessianKind::Reference], |input| {
                    input.map(|input| {
                        let key = read_if(input, &[HessianKind::Text], Decoder::text)?;
                        if input.null()? {
                            return Ok(());
                        }
                        let value = read_if(input, &[HessianKind::Text], Decoder::text)?;
                        match key.zip(value) {
                            Some((key, value)) => {
                                bytes += key.len() + value.len() + 2;
                                // One parameter above the limit is enough for the error.
                                if parts.parameters.len() <= ServiceUrl::MAX_PARAMETERS {
                                    parts.parameters.push((key, value));
                                }
                            }
                            None => invalid = Some(UrlObjectError::Field("parameters", "text")),
                        }
                        Ok(())
                    })
                })?;
                if map.is_none() {
                    invalid = Some(UrlObjectError::Field("parameters", "map"));
                }
                return Ok(true);
            }
            _ => return Ok(false),
        };
        if !input.null()? {
            match read_if(input, &[HessianKind::Text], Decoder::text)? {
                Some(text) => {
                    bytes += text.len();
                    *part = text;
                }
                None => invalid = Some(UrlObjectError::Field(field, "text")),
            }
        }
        Ok(true)
    };
    input.fields(|input, name| match name {
        "urlAddress" => input.fields(&mut read_part).map(|()| true),
        "urlParam" if input.peek_type()?.as_deref() == Some(PLAIN_PARAMETERS) => {
            input.fields(|input, name| Ok(name == "EXTRA_PARAMS" && read_part(input, "parameters")?))?;
            Ok(true)
        }
        "urlParam" => Err(DecodeError::unexpected("plain parameters", input.peek()?)),
        _ => read_part(input, name),
    })?;
    if parts.parameters.len() > ServiceUrl::MAX_PARAMETERS {
        invalid = Some(UrlObjectError::TooManyParameters(parts.parameters.len()));
    } else if bytes > ServiceUrl::MAX_BYTES {
        invalid = Some(UrlObjectError::TooLong(bytes));
    }
    Ok(match invalid {
        Some(error) => Err(error),
        None => Ok((parts.build(neighbor), bytes)),
    })
}

/// Reads a value of one of these kinds. Any other value is skipped.
fn read_if<'a, T>(
    input: &mut Decoder<'a>,
    kinds: &[HessianKind],
    read: impl FnOnce(&mut Decoder<'a>) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    match kinds.contains(&input.peek()?) {
        true => read(input).map(Some),
        false => input.skip().map(|()| None),
    }
}

// ------------------------------------------------------------------------------------------------

fn put_text(text: Option<&str>, out: &mut Encoder<'_>) {
    match text {
        Some(text) if !text.is_empty() => out.text(text),
        _ => out.null(),
    }
}

/// Appends the parameters by method, which Dubbo 2.7 uses for lookups: `say.timeout=500` is
/// `timeout=500` of method `say`. If the URL has a list of methods, only these are included
/// (`URL.toMethodParameters`).
fn put_method_parameters(url: &ServiceUrl, out: &mut Encoder<'_>) {
    let known: Vec<&str> = url.list("methods").collect();
    let mut of_methods: BTreeMap<&str, Vec<(&str, &str)>> = BTreeMap::new();
    for (key, value) in url.parameters() {
        // The name of a method never contains a dot.
        if let Some((method, key)) = key.split_once('.')
            && !method.is_empty()
            && (known.is_empty() || known.contains(&method))
        {
            of_methods.entry(method).or_default().push((key, value));
        }
    }
    out.start_map(None);
    for (method, parameters) in of_methods {
        out.text(method);
        out.start_map(None);
        for (key, value) in parameters {
            out.text(key);
            out.text(value);
        }
        out.end_map();
    }
    out.end_map();
}

#[cfg(test)]
mod tests;
