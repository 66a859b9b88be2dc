package org.orana.interop.simple;

/** A service that calls its caller back. */
public interface CallbackService {
    /**
     * Adds {@code listener} and calls it with {@code words} before this method returns. The result is
     * that of the callback.
     */
    String watch(String words, Listener listener);

    /** Removes the listener. */
    void forget(String words, Listener listener);

    /** The callback. */
    interface Listener {
        String onWords(String words);
    }
}
