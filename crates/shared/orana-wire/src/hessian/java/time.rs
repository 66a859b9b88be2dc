//! The types of `java.time`. Dubbo's Hessian encodes them as *handles*: plain objects with the parts of
//! the value.
//!
//! Java can be configured to write dates, times and date-times in a compact format instead. That format
//! is read, but never written, because only the newest Java versions can read it. Values are not
//! validated against a calendar; only the compact numbers are converted.

use chrono::{Datelike, NaiveDate};

use super::super::convert::{FromHessian, ToHessian};
use super::super::decode::Decoder;
use super::super::encode::Encoder;
use super::super::error::{DecodeError, EncodeError};

/// The Java package of the handle classes, which is the same in all Dubbo versions.
macro_rules! handle_name {
    ($name:literal) => {
        concat!("com.alibaba.com.caucho.hessian.io.java8.", $name, "Handle")
    };
}

/// Declares types with the Java names of their parts, in the order in which Java writes them.
macro_rules! handles {
    ($($(#[$doc:meta])* $name:ident $java:literal {
        $($(#[$field_doc:meta])* $field:ident $java_field:literal: $kind:ty,)*
    } $(or $compact:ident)?;)*) => {
        $(
            $(#[$doc])*
            #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
            pub struct $name { $($(#[$field_doc])* pub $field: $kind,)* }

            impl ToHessian for $name {
                fn to_hessian(&self, out: &mut Encoder<'_>) -> Result<(), EncodeError> {
                    out.start_object(handle_name!($java), &[$($java_field),*])?;
                    $(self.$field.to_hessian(out)?;)*
                    Ok(())
                }
            }

            impl FromHessian for $name {
                fn from_hessian(input: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                    $(if input.peek_type()?.as_deref() == Some(concat!("java.time.", $java)) {
                        return $compact(input);
                    })?
                    $(let mut $field = None;)*
                    input.fields(|input, name| {
                        match name {
                            $($java_field => $field = Some(FromHessian::from_hessian(input)?),)*
                            _ => return Ok(false),
                        }
                        Ok(true)
                    })?;
                    Ok($name { $($field: $field.ok_or(DecodeError::Missing($java_field))?,)* })
                }
            }
        )*
    };
}

handles! {
    /// `java.time.LocalDate`.
    LocalDate "LocalDate" {
        /// 1 to 31.
        day "day": i32,
        /// 1 to 12.
        month "month": i32,
        /// May be negative.
        year "year": i32,
    } or compact_date;

    /// `java.time.LocalTime`.
    LocalTime "LocalTime" {
        /// 0 to 999,999,999.
        nano "nano": i32,
        /// 0 to 59.
        second "second": i32,
        /// 0 to 59.
        minute "minute": i32,
        /// 0 to 23.
        hour "hour": i32,
    } or compact_time;

    /// `java.time.LocalDateTime`.
    LocalDateTime "LocalDateTime" {
        /// The time of day.
        time "time": LocalTime,
        /// The date.
        date "date": LocalDate,
    } or compact_date_time;

    /// `java.time.Instant`.
    Instant "Instant" {
        /// 0 to 999,999,999.
        nanos "nanos": i32,
        /// Seconds since 1970.
        seconds "seconds": i64,
    };

    /// `java.time.Duration`.
    Duration "Duration" {
        /// 0 to 999,999,999, even if the duration is negative.
        nanos "nanos": i32,
        /// Seconds, rounded down.
        seconds "seconds": i64,
    };

    /// `java.time.Period`.
    Period "Period" {
        /// Any number.
        days "days": i32,
        /// Any number.
        months "months": i32,
        /// Any number.
        years "years": i32,
    };

    /// `java.time.Year`.
    Year "Year" {
        /// May be negative.
        year "year": i32,
    };

    /// `java.time.YearMonth`.
    YearMonth "YearMonth" {
        /// 1 to 12.
        month "month": i32,
        /// May be negative.
        year "year": i32,
    };

    /// `java.time.MonthDay`.
    MonthDay "MonthDay" {
        /// 1 to 31.
        day "day": i32,
        /// 1 to 12.
        month "month": i32,
    };

    /// `java.time.ZoneOffset`.
    ZoneOffset "ZoneOffset" {
        /// Offset in seconds, positive east of Greenwich.
        seconds "seconds": i32,
    };

    /// `java.time.ZoneId` of a region.
    ZoneId "ZoneId" {
        /// For instance `Europe/Berlin`.
        zone_id "zoneId": String,
    };

    /// `java.time.OffsetDateTime`.
    OffsetDateTime "OffsetDateTime" {
        /// Offset of the local time from UTC.
        offset "offset": ZoneOffset,
        /// The local time.
        date_time "dateTime": LocalDateTime,
    };

    /// `java.time.OffsetTime`.
    OffsetTime "OffsetTime" {
        /// Offset of the local time from UTC.
        zone_offset "zoneOffset": ZoneOffset,
        /// The local time.
        local_time "localTime": LocalTime,
    };

    /// `java.time.ZonedDateTime`.
    ZonedDateTime "ZonedDateTime" {
        /// Offset of the local time from UTC.
        offset "offset": ZoneOffset,
        /// The local time.
        date_time "dateTime": LocalDateTime,
        /// The region, or the offset as text.
        zone_id "zoneId": Option<String>,
    };
}

// ------------------------------------------------------------------------------------------------

const NANOS_PER_SECOND: i64 = 1_000_000_000;
const NANOS_PER_DAY: i64 = 86_400 * NANOS_PER_SECOND;
/// Days in 400 years, after which the Gregorian calendar repeats.
const DAYS_PER_ERA: i64 = 146_097;

fn compact_date(input: &mut Decoder<'_>) -> Result<LocalDate, DecodeError> {
    date_from_epoch_day(super::object::read_single_field(input, "epochDay", Decoder::integer)?)
}

fn compact_time(input: &mut Decoder<'_>) -> Result<LocalTime, DecodeError> {
    time_from_nanos(super::object::read_single_field(input, "nanoOfDay", Decoder::integer)?)
}

fn compact_date_time(input: &mut Decoder<'_>) -> Result<LocalDateTime, DecodeError> {
    let (mut day, mut nano) = (None, None);
    input.fields(|input, name| {
        match name {
            "date" => day = Some(input.integer()?),
            "time" => nano = Some(input.integer()?),
            _ => return Ok(false),
        }
        Ok(true)
    })?;
    Ok(LocalDateTime {
        time: time_from_nanos(nano.ok_or(DecodeError::Missing("time"))?)?,
        date: date_from_epoch_day(day.ok_or(DecodeError::Missing("date"))?)?,
    })
}

fn time_from_nanos(nano: i64) -> Result<LocalTime, DecodeError> {
    if !(0..NANOS_PER_DAY).contains(&nano) {
        return Err(DecodeError::Invalid("time of day"));
    }
    let part = |number: i64| i32::try_from(number).map_err(|_| DecodeError::Invalid("time of day"));
    let seconds = nano / NANOS_PER_SECOND;
    Ok(LocalTime {
        nano: part(nano % NANOS_PER_SECOND)?,
        second: part(seconds % 60)?,
        minute: part(seconds / 60 % 60)?,
        hour: part(seconds / 3600)?,
    })
}

/// Converts days since 1 January 1970 to a date in the proleptic Gregorian calendar. Years in Java have up
/// to nine digits, which is more than `chrono` supports.
fn date_from_epoch_day(day: i64) -> Result<LocalDate, DecodeError> {
    let (era, of_era) = (day.div_euclid(DAYS_PER_ERA), day.rem_euclid(DAYS_PER_ERA));
    let date = i32::try_from(of_era).ok().and_then(NaiveDate::from_epoch_days);
    let date = date.ok_or(DecodeError::Invalid("date"))?;
    let part = |number: i64| i32::try_from(number).map_err(|_| DecodeError::Invalid("date"));
    Ok(LocalDate {
        day: part(date.day().into())?,
        month: part(date.month().into())?,
        year: part(i64::from(date.year()) + era * 400)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compact_dates_and_times_are_converted() {
        for (number, day, month, year) in [
            (0, 1, 1, 1970),
            (-1, 31, 12, 1969),
            (19_782, 29, 2, 2024),
            (11_016, 29, 2, 2000),
            (-719_528, 1, 1, 0),
            (2_932_896, 31, 12, 9999),
            (365_241_780_471, 31, 12, 999_999_999),
        ] {
            assert_eq!(
                date_from_epoch_day(number),
                Ok(LocalDate { day, month, year }),
                "{number}"
            );
        }
        assert!(date_from_epoch_day(i64::MAX).is_err());
        let last = LocalTime {
            nano: 999_999_999,
            second: 59,
            minute: 59,
            hour: 23,
        };
        assert_eq!(time_from_nanos(NANOS_PER_DAY - 1), Ok(last));
        assert!(time_from_nanos(NANOS_PER_DAY).is_err());
        assert!(time_from_nanos(-1).is_err());
    }
}
