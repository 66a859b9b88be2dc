package org.example.peer;

/** An enum. One constant has its own class, which must not appear on the wire. */
public enum Colour {
    RED,
    GREEN,
    BLUE {
        @Override
        boolean cold() {
            return true;
        }
    };

    boolean cold() {
        return false;
    }
}
