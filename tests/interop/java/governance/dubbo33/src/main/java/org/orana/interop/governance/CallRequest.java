package org.orana.interop.governance;

import java.util.List;
import java.util.Map;

/**
 * A request as a line of JSON: call a method a number of times and report which providers answered.
 * Numbers in the arguments are ints.
 */
final class CallRequest {
    long id;
    String method;
    List<Object> arguments;
    Map<String, String> attachments;
    int calls;
}
