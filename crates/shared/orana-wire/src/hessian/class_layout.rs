//! The Java class of a Rust type, known at compile time: its name and the names of its fields.

/// The Java class that a Rust type declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClassLayout {
    /// The class name, for instance `org.example.Order$Item`.
    pub class: &'static str,
    /// The fields in wire order.
    pub fields: &'static [ClassField],
}

/// A field of a class, or the fields of its parent class.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClassField {
    /// The name of a field.
    Named(&'static str),
    /// The fields of a parent class. On the wire, an object contains all fields of all parents.
    Inherited(&'static [ClassField]),
}

impl ClassField {
    /// Number of fields on the wire.
    pub(super) fn count(fields: &[ClassField]) -> usize {
        let one = |field: &ClassField| match field {
            ClassField::Named(_) => 1,
            ClassField::Inherited(fields) => ClassField::count(fields),
        };
        fields.iter().map(one).sum()
    }

    /// Calls `each` with every name in wire order.
    pub(super) fn for_each(fields: &[ClassField], each: &mut impl FnMut(&'static str)) {
        for field in fields {
            match field {
                ClassField::Named(name) => each(name),
                ClassField::Inherited(fields) => ClassField::for_each(fields, each),
            }
        }
    }
}
