//! Java arrays, which include their element type on the wire.
//!
//! Java reads any list into an array if the method or field declares an array. Other readers need the
//! type on the wire: dubbo-go, a parameter of type `Object`, and generic calls.

use std::borrow::Cow;
use std::ops::{Deref, DerefMut};

use super::JavaType;
use crate::hessian::{DecodeError, Decoder, EncodeError, Encoder, FromHessian, ToHessian};

/// A Java array such as `int[]`, `java.lang.String[]`, `org.example.Item[]` or `int[][]`, depending on
/// `T`. Use `Vec<u8>` for `byte[]` and `String` for `char[]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JavaArray<T>(pub Vec<T>);

impl<T> Deref for JavaArray<T> {
    type Target = Vec<T>;

    fn deref(&self) -> &Vec<T> {
        &self.0
    }
}

impl<T> DerefMut for JavaArray<T> {
    fn deref_mut(&mut self) -> &mut Vec<T> {
        &mut self.0
    }
}

impl<T> From<Vec<T>> for JavaArray<T> {
    fn from(items: Vec<T>) -> Self {
        JavaArray(items)
    }
}

impl<T> FromIterator<T> for JavaArray<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        JavaArray(items.into_iter().collect())
    }
}

impl<T: JavaType> JavaType for JavaArray<T> {
    fn java_type() -> Cow<'static, str> {
        Cow::Owned(format!("{}[]", T::java_type()))
    }
}

impl<T: ToHessian + JavaType> ToHessian for JavaArray<T> {
    fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
        out.start_list(Some(&wire_name(&T::java_type())), self.len())?;
        self.iter().try_for_each(|item| item.to_hessian(out))
    }
}

impl<T: FromHessian> FromHessian for JavaArray<T> {
    /// Reads any list.
    fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        input.list(T::from_hessian).map(JavaArray)
    }
}

/// The type name of an array on the wire, for example `[int`, `[string`, `[[int` or
/// `[org.example.Item`.
fn wire_name(item: &str) -> String {
    if let Some(inner) = item.strip_suffix("[]") {
        return format!("[{}", wire_name(inner));
    }
    match item {
        "java.lang.String" => "[string".to_owned(),
        "java.lang.Object" => "[object".to_owned(),
        "java.util.Date" => "[date".to_owned(),
        other => format!("[{other}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Date;
    use super::*;
    use crate::hessian::{Value, from_bytes, to_bytes, to_value};

    #[test]
    fn an_array_has_the_same_type_name_as_in_java() {
        fn names<T: ToHessian + JavaType>(array: &JavaArray<T>) -> (String, String) {
            let value = to_value(array).unwrap();
            let kind = value.as_list().and_then(|list| list.kind.clone()).unwrap();
            (JavaArray::<T>::java_type().into_owned(), kind.to_string())
        }
        let names_of = |java: &str, wire: &str| (java.to_owned(), wire.to_owned());
        assert_eq!(names(&JavaArray(vec![1, 2])), names_of("int[]", "[int"));
        assert_eq!(
            names(&JavaArray(vec![Some(1)])),
            names_of("java.lang.Integer[]", "[java.lang.Integer")
        );
        assert_eq!(
            names(&JavaArray(vec![Some("a".to_owned())])),
            names_of("java.lang.String[]", "[string")
        );
        assert_eq!(
            names(&JavaArray(vec![Value::Null])),
            names_of("java.lang.Object[]", "[object")
        );
        assert_eq!(names(&JavaArray(vec![Date(0)])), names_of("java.util.Date[]", "[date"));
        assert_eq!(
            names(&JavaArray(vec![JavaArray(vec![1])])),
            names_of("int[][]", "[[int")
        );
    }

    #[test]
    fn an_array_is_read_from_any_list() {
        let array = JavaArray(vec![JavaArray(vec![1i64]), JavaArray(vec![])]);
        assert_eq!(from_bytes(&to_bytes(&array).unwrap()), Ok(array.clone()));
        assert_eq!(from_bytes(&to_bytes(&vec![vec![1i64], vec![]]).unwrap()), Ok(array));
    }
}
