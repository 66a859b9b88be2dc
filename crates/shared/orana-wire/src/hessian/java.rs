//! The types of Java that Rust lacks: arrays, decimals, dates, times and exceptions.
//!
//! They carry values and do no arithmetic. Each type reads every format that Java encoders produce, and writes the
//! format that all Dubbo versions since 2.6 can read.

mod array;
mod java_type;
mod number;
mod object;
mod throwable;
mod time;

pub use array::JavaArray;
pub use java_type::JavaType;
pub use number::{BigDecimal, BigInteger, ParseNumberError, Uuid};
pub use object::{Date, EnumConstant, JavaClass, Timestamp};
pub use throwable::{Exception, StackFrame, Throwable};
pub use time::{
    Duration, Instant, LocalDate, LocalDateTime, LocalTime, MonthDay, OffsetDateTime, OffsetTime, Period, Year,
    YearMonth, ZoneId, ZoneOffset, ZonedDateTime,
};
