package org.orana.interop.governance;

import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/** The answer to a {@link CallRequest}, as a line of JSON. */
final class CallReport {
    final long id;
    /** The addresses of the providers that answered. */
    final SortedSet<String> reached = new TreeSet<>();
    /** Number of failed calls by {@code RpcException} code; -1 is any other exception. */
    final SortedMap<Integer, Integer> errors = new TreeMap<>();
    /** Number of calls with the result null. */
    int nulls;
    /** The message of the first failure. */
    String failure;

    CallReport(long id) {
        this.id = id;
    }
}
