//! Formats plain numbers, for both translated sentences and page components.

/// A number of any type, or a reference to one.
pub(crate) trait Quantity {
    fn value(&self) -> f64;
}

macro_rules! quantities {
    ($($number:ty),*) => {
        $(impl Quantity for $number {
            fn value(&self) -> f64 {
                *self as f64
            }
        })*
    };
}
quantities!(u8, u16, u32, u64, u128, usize, i32, i64, f32, f64);

impl<T: Quantity> Quantity for &T {
    fn value(&self) -> f64 {
        (**self).value()
    }
}

/// With commas between thousands, and with fewer decimals the larger it is.
pub(crate) fn number(number: impl Quantity) -> String {
    let value = number.value();
    let decimals = match value.abs() {
        100.0.. => 0,
        10.0.. => 1,
        _ => 2,
    };
    let digits = format!("{:.decimals$}", value.abs());
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    let mut text = String::from(if value < 0.0 { "-" } else { "" });
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    match fraction.trim_end_matches('0') {
        "" => text,
        fraction => format!("{text}.{fraction}"),
    }
}
