//! An attribute of Dubbo's configuration: its name, the type of its values, and the URL parameter that
//! it becomes.

/// An attribute of a configuration section.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attribute {
    /// The name in kebab-case, without prefix.
    pub(super) name: &'static str,
    pub(super) kind: AttributeType,
    pub(super) target: AttributeTarget,
    /// Whether a more specific value is appended to a less specific one, separated by a comma, instead
    /// of replacing it.
    pub(super) appends: bool,
    /// Whether this SDK ignores the attribute.
    pub(super) ignored: bool,
}

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttributeType {
    Text,
    Flag,
    Integer,
    /// A port number, or -1 for any free port.
    Port,
    /// An integer that is not negative, such as a time in milliseconds.
    Count,
    /// A time in milliseconds above 0.
    Interval,
    Percent,
    /// A number with or without a fraction.
    Ratio,
    /// Counts, separated by commas.
    Indices,
    MigrationStep,
}

/// Where the value of an attribute goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttributeTarget {
    /// To the URL parameter of the same name, with dots for dashes.
    Dotted,
    /// To the URL parameter with this name.
    Parameter(&'static str),
    /// To the SDK only, not to a URL.
    Local,
}

pub(super) const fn text(name: &'static str) -> Attribute {
    Attribute::new(name, AttributeType::Text)
}

pub(super) const fn flag(name: &'static str) -> Attribute {
    Attribute::new(name, AttributeType::Flag)
}

pub(super) const fn integer(name: &'static str) -> Attribute {
    Attribute::new(name, AttributeType::Integer)
}

pub(super) const fn interval(name: &'static str) -> Attribute {
    Attribute::new(name, AttributeType::Interval)
}

pub(super) const fn port(name: &'static str) -> Attribute {
    Attribute::new(name, AttributeType::Port)
}

impl Attribute {
    const fn new(name: &'static str, kind: AttributeType) -> Attribute {
        Attribute {
            name,
            kind,
            target: AttributeTarget::Dotted,
            appends: false,
            ignored: false,
        }
    }

    pub(super) const fn local(mut self) -> Attribute {
        self.target = AttributeTarget::Local;
        self
    }

    pub(super) const fn parameter(mut self, name: &'static str) -> Attribute {
        self.target = AttributeTarget::Parameter(name);
        self
    }

    /// The URL parameter has the same name, with its dashes.
    pub(super) const fn as_written(self) -> Attribute {
        self.parameter(self.name)
    }

    /// Dubbo Java uses the attribute; this SDK ignores it.
    pub(super) const fn ignored(mut self) -> Attribute {
        self.ignored = true;
        self
    }

    pub(super) const fn appending(mut self) -> Attribute {
        self.appends = true;
        self
    }

    /// The key in [`Settings`](super::Settings): the name of the URL parameter, or that of the attribute
    /// if it has none.
    pub(super) fn key(&self) -> String {
        match self.target {
            AttributeTarget::Dotted => self.name.replace('-', "."),
            AttributeTarget::Parameter(name) => name.to_owned(),
            AttributeTarget::Local => self.name.to_owned(),
        }
    }
}

impl AttributeType {
    /// # Errors
    /// A description of the expected value.
    pub(super) fn check(self, value: &str) -> Result<(), &'static str> {
        let (valid, expected) = match self {
            AttributeType::Text => return Ok(()),
            AttributeType::Flag => (
                value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case("false"),
                "`true` or `false`",
            ),
            AttributeType::Integer => (value.parse::<i32>().is_ok(), "a 32-bit integer"),
            AttributeType::Port => (
                value == "-1" || value.parse::<u16>().is_ok(),
                "a port up to 65535, or -1 for any free port",
            ),
            AttributeType::Count => (value.parse::<u32>().is_ok(), "a 32-bit integer that is not negative"),
            AttributeType::Interval => (
                value.parse::<u32>().is_ok_and(|millis| millis > 0),
                "a number of milliseconds above 0",
            ),
            AttributeType::Percent => (
                value.parse::<u8>().is_ok_and(|percent| percent <= 100),
                "an integer from 0 to 100",
            ),
            // In Dubbo, a negative number means the default.
            AttributeType::Ratio => (value.parse::<f64>().is_ok_and(f64::is_finite), "a number such as `0.8`"),
            AttributeType::Indices => (
                value.split(',').all(|index| index.trim().parse::<u32>().is_ok()),
                "positions of arguments, such as `0,1`",
            ),
            AttributeType::MigrationStep => (
                orana_core::rule::MigrationStep::from_name(value).is_some(),
                "`APPLICATION_FIRST`, `FORCE_INTERFACE` or `FORCE_APPLICATION`",
            ),
        };
        match valid {
            true => Ok(()),
            false => Err(expected),
        }
    }
}
