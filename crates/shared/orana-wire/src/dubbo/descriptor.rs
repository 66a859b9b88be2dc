//! The parameter types of a method in the JVM's notation: `Ljava/lang/String;I[J`.

use std::fmt;

/// The text is not a valid list of parameter types.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid parameter descriptor at position {at}")]
pub struct DescriptorError {
    /// Position of the first invalid type, or of the first type above the maximum.
    pub at: usize,
}

/// Maximum number of parameters of a JVM method.
const MAX_PARAMETERS: usize = 255;

/// A validated list of types in the JVM's notation.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct ParameterDescriptor {
    text: String,
    /// The end of each type.
    ends: Vec<usize>,
}

impl ParameterDescriptor {
    /// Parses a descriptor. It is empty for a method without parameters.
    pub fn parse(text: &str) -> Result<Self, DescriptorError> {
        let mut ends = Vec::new();
        let mut at = 0;
        while at < text.len() {
            let length = first_type(text.get(at..).unwrap_or("")).filter(|_| ends.len() < MAX_PARAMETERS);
            at += length.ok_or(DescriptorError { at })?;
            ends.push(at);
        }
        Ok(ParameterDescriptor {
            text: text.to_owned(),
            ends,
        })
    }

    /// Creates a descriptor from names in Java's notation: `int`, `java.lang.String`, `long[]`,
    /// `org.example.Outer$Inner[][]`.
    pub fn from_java_names<N: AsRef<str>>(names: impl IntoIterator<Item = N>) -> Self {
        let mut descriptor = ParameterDescriptor::default();
        for name in names {
            let mut name = name.as_ref();
            while let Some(element) = name.strip_suffix("[]") {
                descriptor.text.push('[');
                name = element;
            }
            match PRIMITIVES.iter().find(|(_, java)| *java == name) {
                Some((letter, _)) => descriptor.text.push(*letter),
                None => {
                    descriptor.text.push('L');
                    descriptor.text.push_str(&name.replace('.', "/"));
                    descriptor.text.push(';');
                }
            }
            descriptor.ends.push(descriptor.text.len());
        }
        descriptor
    }

    /// The text in the JVM's notation.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Number of parameters.
    pub fn count(&self) -> usize {
        self.ends.len()
    }

    /// Each type in the JVM's notation.
    pub fn types(&self) -> impl Iterator<Item = &str> {
        let mut start = 0;
        self.ends.iter().map(move |end| {
            let one = self.text.get(start..*end).unwrap_or("");
            start = *end;
            one
        })
    }

    /// Each type in Java's notation.
    pub fn java_names(&self) -> impl Iterator<Item = String> {
        self.types().map(java_name)
    }
}

impl fmt::Display for ParameterDescriptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

const PRIMITIVES: [(char, &str); 9] = [
    ('V', "void"),
    ('Z', "boolean"),
    ('B', "byte"),
    ('C', "char"),
    ('D', "double"),
    ('F', "float"),
    ('I', "int"),
    ('J', "long"),
    ('S', "short"),
];

/// Length of the first type.
fn first_type(text: &str) -> Option<usize> {
    let element = text.trim_start_matches('[');
    let dimensions = text.len() - element.len();
    let length = match element.strip_prefix('L') {
        Some(class) => match class.find(';')? {
            0 => return None,
            name => name + 2,
        },
        None => {
            let letter = element.chars().next()?;
            PRIMITIVES.iter().find(|(known, _)| *known == letter)?;
            1
        }
    };
    Some(dimensions + length)
}

fn java_name(one: &str) -> String {
    let element = one.trim_start_matches('[');
    let dimensions = one.len() - element.len();
    let class = element.strip_prefix('L').and_then(|class| class.strip_suffix(';'));
    let name = match class {
        Some(class) => class.replace('/', "."),
        None => {
            let known = PRIMITIVES.iter().find(|(letter, _)| element.starts_with(*letter));
            known.map_or(element, |(_, java)| java).to_owned()
        }
    };
    name + &"[]".repeat(dimensions)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_are_split_and_converted_in_both_directions() {
        let text = "Ljava/lang/String;I[J[[Lorg/example/Outer$Inner;V";
        let descriptor = ParameterDescriptor::parse(text).unwrap();
        let names = [
            "java.lang.String",
            "int",
            "long[]",
            "org.example.Outer$Inner[][]",
            "void",
        ];
        assert_eq!(descriptor.java_names().collect::<Vec<_>>(), names);
        assert_eq!(descriptor.count(), 5);
        assert_eq!(ParameterDescriptor::from_java_names(names), descriptor);
        assert_eq!(ParameterDescriptor::parse("").unwrap().count(), 0);
    }

    #[test]
    fn the_error_contains_the_position_of_the_invalid_type() {
        for (text, at) in [
            ("X", 0),
            ("IL", 1),
            ("I[", 1),
            ("ILjava/lang/String", 1),
            ("L;", 0),
            ("Iü", 1),
        ] {
            assert_eq!(ParameterDescriptor::parse(text), Err(DescriptorError { at }), "{text}");
        }
        assert_eq!(
            ParameterDescriptor::parse(&"I".repeat(256)),
            Err(DescriptorError { at: 255 })
        );
    }
}
