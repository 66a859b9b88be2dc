package org.orana.interop.simple;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;

/** The line protocol between this program and its test. */
final class LineProtocol {
    interface CommandHandler {
        void handle(String line) throws Exception;
    }

    private LineProtocol() {}

    static synchronized void printLine(String line) {
        System.out.println(line);
        System.out.flush();
    }

    /** Handles commands until the end of standard input, then exits. */
    static void listen(CommandHandler handler) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = next(lines); line != null; line = next(lines)) {
            handler.handle(line);
        }
        System.exit(0);
    }

    private static String next(BufferedReader lines) throws IOException {
        return lines.readLine();
    }
}
