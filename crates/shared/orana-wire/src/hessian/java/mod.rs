//! Java types that are objects on the wire and have a dedicated Rust type.
//!
//! Each type reads every format that Java encoders produce, and writes the format that all Dubbo
//! versions since 2.6 can read.

mod array;
mod java_type;
mod number;
mod object;
mod throwable;
mod time;

pub use array::JavaArray;
pub use java_type::JavaType;
pub use number::{BigDecimal, BigInteger, Uuid};
pub use object::{Date, EnumConstant, JavaClass, Timestamp};
pub use throwable::{Exception, StackFrame, Throwable};
pub use time::{
    Duration, Instant, LocalDate, LocalDateTime, LocalTime, MonthDay, OffsetDateTime, OffsetTime, Period, Year,
    YearMonth, ZoneId, ZoneOffset, ZonedDateTime,
};
