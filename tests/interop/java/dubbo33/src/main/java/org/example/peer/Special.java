package org.example.peer;

/**
 * A subclass of {@link Base} that is not part of any method signature. Dubbo 3.3 accepts it only because
 * of the allowlist.
 */
public class Special extends Base {
    private static final long serialVersionUID = 1;

    public String extra;
}
