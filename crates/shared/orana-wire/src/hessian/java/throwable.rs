//! Exceptions in the format of Java's encoder: an object of the exception's class with the private
//! fields of `java.lang.Throwable` and the fields of the class itself.

use std::borrow::Cow;

use super::super::class_layout::ClassField;
use super::super::convert::{FromHessian, ToHessian};
use super::super::decode::Decoder;
use super::super::encode::Encoder;
use super::super::error::{DecodeError, EncodeError};
use super::super::fields::{FromFields, HasJavaClass, ToFields};
use super::super::kind::HessianKind;
use super::super::value::Value;
use super::super::{ConvertError, from_bytes, to_bytes};

/// Any Java exception. The receiver decides by the class whether it can throw the exception.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Throwable {
    /// The class, for instance `java.lang.IllegalStateException`.
    pub class: String,
    /// The result of `getMessage`.
    pub message: Option<String>,
    /// The cause. `None` also if the exception refers to itself, which is how Java encodes a missing
    /// cause.
    pub cause: Option<Box<Throwable>>,
    /// The stack trace, innermost call first.
    pub stack: Vec<StackFrame>,
    /// Suppressed exceptions, which occurred while resources were closed.
    pub suppressed: Vec<Throwable>,
    /// The fields of its own class, for instance `code` of `RpcException`.
    pub fields: Vec<(String, Value)>,
}

/// The fields of `java.lang.Throwable`. A struct that declares an exception flattens this type as its
/// parent.
///
/// ```
/// # use orana_macros::Hessian;
/// # use orana_wire::hessian::java::{Exception, Throwable};
/// #[derive(Debug, PartialEq, Hessian)]
/// #[hessian(class = "org.example.Refused")]
/// struct Refused {
///     #[hessian(flatten)]
///     exception: Exception,
///     code: i32,
/// }
///
/// let refused = Refused { exception: Exception::new("no"), code: 7 };
/// let thrown = Throwable::of(&refused)?;
/// assert_eq!((&*thrown.class, thrown.message.as_deref()), ("org.example.Refused", Some("no")));
/// assert_eq!(thrown.as_declared::<Refused>(), Some(Ok(refused)));
/// # Ok::<(), orana_wire::hessian::ConvertError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Exception {
    /// The result of `getMessage`.
    pub message: Option<String>,
    /// The cause.
    pub cause: Option<Box<Throwable>>,
    /// The stack trace, innermost call first.
    pub stack: Vec<StackFrame>,
    /// Suppressed exceptions, which occurred while resources were closed.
    pub suppressed: Vec<Throwable>,
}

/// `java.lang.StackTraceElement`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StackFrame {
    /// The class of the method.
    pub class: String,
    /// The method.
    pub method: String,
    /// The source file, if known.
    pub file: Option<String>,
    /// The line number. Negative if unknown, -2 in native code.
    pub line: i32,
}

impl Throwable {
    /// Creates an exception with a message only.
    pub fn new(class: impl Into<String>, message: impl Into<String>) -> Self {
        Throwable {
            class: class.into(),
            message: Some(message.into()),
            ..Throwable::default()
        }
    }

    /// Converts an exception that is declared as a struct.
    pub fn of<T: ToHessian + HasJavaClass>(exception: &T) -> Result<Self, ConvertError> {
        Ok(from_bytes(&to_bytes(exception)?)?)
    }

    /// Converts the exception to a declared struct. `None` if the exception has another class.
    pub fn as_declared<T: FromHessian + HasJavaClass>(&self) -> Option<Result<T, ConvertError>> {
        let read = || Ok(from_bytes(&to_bytes(self)?)?);
        (self.class == T::CLASS).then(read)
    }

    /// The value of a field of the exception's own class.
    pub fn get(&self, field: &str) -> Option<&Value> {
        let known = self.fields.iter().find(|(name, _)| name == field);
        known.map(|(_, value)| value)
    }
}

impl Exception {
    /// Creates an exception with a message only.
    pub fn new(message: impl Into<String>) -> Self {
        Exception {
            message: Some(message.into()),
            ..Exception::default()
        }
    }

    /// Reads the field `name` if it belongs to `Throwable`. `around` holds the numbers of the enclosing
    /// exceptions.
    fn read_throwable_field(
        &mut self,
        name: &str,
        input: &mut Decoder<'_>,
        around: &mut Vec<usize>,
    ) -> Result<bool, DecodeError> {
        match name {
            "detailMessage" => self.message = Option::from_hessian(input)?,
            "cause" => self.cause = read_cause(input, around)?.map(Box::new),
            "stackTrace" => self.stack = Option::from_hessian(input)?.unwrap_or_default(),
            "suppressedExceptions" => self.suppressed = read_suppressed(input, around)?,
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// All fields of `Throwable`. dubbo-go needs all four to recognize an exception of an unknown class.
const THROWABLE_FIELDS: [&str; 4] = ["suppressedExceptions", "stackTrace", "cause", "detailMessage"];

fn write_throwable_fields(
    out: &mut Encoder<'_>,
    suppressed: &[Throwable],
    stack: &[StackFrame],
    cause: Option<&Throwable>,
    message: Option<&str>,
) -> Result<(), EncodeError> {
    suppressed.to_hessian(out)?;
    out.start_list(Some("[java.lang.StackTraceElement"), stack.len())?;
    stack.iter().try_for_each(|frame| frame.to_hessian(out))?;
    cause.to_hessian(out)?;
    message.to_hessian(out)
}

impl ToFields for Exception {
    const FIELDS: &'static [ClassField] = &[
        ClassField::Named(THROWABLE_FIELDS[0]),
        ClassField::Named(THROWABLE_FIELDS[1]),
        ClassField::Named(THROWABLE_FIELDS[2]),
        ClassField::Named(THROWABLE_FIELDS[3]),
    ];

    fn to_fields(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        let cause = self.cause.as_deref();
        write_throwable_fields(out, &self.suppressed, &self.stack, cause, self.message.as_deref())
    }
}

impl FromFields for Exception {
    type Read = Exception;

    fn read_field(read: &mut Exception, name: &str, input: &mut Decoder<'_>) -> Result<bool, DecodeError> {
        read.read_throwable_field(name, input, &mut vec![input.current_container()])
    }

    fn complete(read: Exception) -> Result<Self, DecodeError> {
        Ok(read)
    }
}

impl ToHessian for Throwable {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        let mut names: Vec<&str> = self.fields.iter().map(|(name, _)| name.as_str()).collect();
        names.extend(THROWABLE_FIELDS);
        out.start_object(&self.class, &names)?;
        self.fields.iter().try_for_each(|(_, value)| out.value(value))?;
        let cause = self.cause.as_deref();
        write_throwable_fields(out, &self.suppressed, &self.stack, cause, self.message.as_deref())
    }
}

impl FromHessian for Throwable {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        read_throwable(input, &mut Vec::new())
    }
}

/// Reads an exception. `around` holds the numbers of the enclosing exceptions: a cause that refers to
/// one of them would be a cycle and is dropped.
fn read_throwable(input: &mut Decoder<'_>, around: &mut Vec<usize>) -> Result<Throwable, DecodeError> {
    let Some(class) = input.peek_type()?.map(Cow::into_owned) else {
        return Err(DecodeError::unexpected("an exception", input.peek()?));
    };
    let (mut own, mut fields) = (Exception::default(), Vec::new());
    let outer = around.len();
    input.fields(|input, name| {
        if around.len() == outer {
            around.push(input.current_container());
        }
        if !own.read_throwable_field(name, input, around)? {
            fields.push((name.to_owned(), input.value()?));
        }
        Ok(true)
    })?;
    around.truncate(outer);
    Ok(Throwable {
        class,
        message: own.message,
        cause: own.cause,
        stack: own.stack,
        suppressed: own.suppressed,
        fields,
    })
}

fn read_cause(input: &mut Decoder<'_>, around: &mut Vec<usize>) -> Result<Option<Throwable>, DecodeError> {
    if input.null()? {
        return Ok(None);
    }
    if input.peek()? == HessianKind::Reference && around.contains(&input.peek_container_number()?) {
        input.skip()?;
        return Ok(None);
    }
    read_throwable(input, around).map(Some)
}

fn read_suppressed(input: &mut Decoder<'_>, around: &mut Vec<usize>) -> Result<Vec<Throwable>, DecodeError> {
    if input.null()? {
        return Ok(Vec::new());
    }
    // Java wraps the list in different ways. Anything that is not a list is ignored.
    match input.peek()? {
        HessianKind::List => Ok(input
            .list(|input| read_cause(input, around))?
            .into_iter()
            .flatten()
            .collect()),
        _ => {
            input.skip()?;
            Ok(Vec::new())
        }
    }
}

// ------------------------------------------------------------------------------------------------

impl ToHessian for StackFrame {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        let fields = ["declaringClass", "methodName", "fileName", "lineNumber"];
        out.start_object("java.lang.StackTraceElement", &fields)?;
        out.text(&self.class);
        out.text(&self.method);
        self.file.to_hessian(out)?;
        out.int(self.line);
        Ok(())
    }
}

impl FromHessian for StackFrame {
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut frame = StackFrame::default();
        input.fields(|input, name| {
            match name {
                "declaringClass" => frame.class = Option::from_hessian(input)?.unwrap_or_default(),
                "methodName" => frame.method = Option::from_hessian(input)?.unwrap_or_default(),
                "fileName" => frame.file = Option::from_hessian(input)?,
                "lineNumber" => frame.line = i32::from_hessian(input)?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(frame)
    }
}
