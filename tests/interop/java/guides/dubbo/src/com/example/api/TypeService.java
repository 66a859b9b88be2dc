package com.example.api;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.Timestamp;
import java.time.*;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/** One overload for each type of docs/sdk/java-types.md. Each returns its argument. */
public interface TypeService {
    default boolean echo(boolean value) { return value; }
    default byte echo(byte value) { return value; }
    default short echo(short value) { return value; }
    default int echo(int value) { return value; }
    default long echo(long value) { return value; }
    default float echo(float value) { return value; }
    default double echo(double value) { return value; }
    default char echo(char value) { return value; }
    default Boolean echo(Boolean value) { return value; }
    default Byte echo(Byte value) { return value; }
    default Short echo(Short value) { return value; }
    default Integer echo(Integer value) { return value; }
    default Long echo(Long value) { return value; }
    default Float echo(Float value) { return value; }
    default Double echo(Double value) { return value; }
    default Character echo(Character value) { return value; }
    default String echo(String value) { return value; }
    default byte[] echo(byte[] value) { return value; }
    default int[] echo(int[] value) { return value; }
    default String[] echo(String[] value) { return value; }
    default List<String> echo(List<String> value) { return value; }
    default Set<String> echo(Set<String> value) { return value; }
    default Map<String, Integer> echo(Map<String, Integer> value) { return value; }
    default Object echo(Object value) { return value; }
    default BigDecimal echo(BigDecimal value) { return value; }
    default BigInteger echo(BigInteger value) { return value; }
    default UUID echo(UUID value) { return value; }
    default Date echo(Date value) { return value; }
    default Timestamp echo(Timestamp value) { return value; }
    default Instant echo(Instant value) { return value; }
    default Duration echo(Duration value) { return value; }
    default LocalDate echo(LocalDate value) { return value; }
    default LocalTime echo(LocalTime value) { return value; }
    default LocalDateTime echo(LocalDateTime value) { return value; }
    default OffsetDateTime echo(OffsetDateTime value) { return value; }
    default OffsetTime echo(OffsetTime value) { return value; }
    default ZonedDateTime echo(ZonedDateTime value) { return value; }
    default Period echo(Period value) { return value; }
    default Year echo(Year value) { return value; }
    default YearMonth echo(YearMonth value) { return value; }
    default MonthDay echo(MonthDay value) { return value; }
    default ZoneId echo(ZoneId value) { return value; }
    default ZoneOffset echo(ZoneOffset value) { return value; }
}
