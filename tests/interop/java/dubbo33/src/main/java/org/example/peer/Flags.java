package org.example.peer;

import java.util.HashMap;
import java.util.Map;

/** The command line as {@code --key value} pairs. */
final class Flags {
    private final Map<String, String> values = new HashMap<>();

    Flags(String[] args) {
        for (int i = 0; i < args.length; i += 2) {
            if (!args[i].startsWith("--") || i + 1 == args.length) {
                throw new IllegalArgumentException("`" + args[i] + "` is not `--key value`");
            }
            values.put(args[i].substring(2), args[i + 1]);
        }
    }

    /** The value of a flag, or null. */
    String text(String key) {
        return values.get(key);
    }

    String text(String key, String otherwise) {
        return values.getOrDefault(key, otherwise);
    }

    int number(String key, int otherwise) {
        String value = values.get(key);
        return value == null ? otherwise : Integer.parseInt(value);
    }

    /** Turns the flags whose keys begin with the prefix into system properties. */
    void setProperties(String prefix) {
        values.forEach((key, value) -> {
            if (key.startsWith(prefix)) {
                System.setProperty(key, value);
            }
        });
    }

    boolean has(String key) {
        return values.containsKey(key);
    }
}
