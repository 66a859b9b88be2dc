//! A table of numbers on the wire, with one row for number, variant and name.

/// Declares an enum whose variants have a number and a name in ZooKeeper's documentation.
macro_rules! code_table {
    ($(#[$enum_doc:meta])* pub enum $table:ident {
        $($(#[$doc:meta])* $variant:ident = $number:literal $name:literal,)*
    }) => {
        $(#[$enum_doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i32)]
        pub enum $table { $($(#[$doc])* $variant = $number,)* }

        impl $table {
            /// All variants.
            pub const ALL: &'static [$table] = &[$($table::$variant,)*];

            /// The variant with this number, if there is one.
            #[inline]
            pub fn from_i32(number: i32) -> Option<Self> {
                match number { $($number => Some($table::$variant),)* _ => None }
            }

            /// The number on the wire.
            pub fn as_i32(self) -> i32 {
                self as i32
            }

            /// The name in ZooKeeper's documentation.
            pub fn name(self) -> &'static str {
                match self { $($table::$variant => $name,)* }
            }
        }

        impl std::fmt::Display for $table {
            fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                out.write_str(self.name())
            }
        }
    };
}
pub(super) use code_table;
