package org.example.peer;

/** Provides {@link Echo}. Prints {@code READY PORT}. Use {@code --threads 400} under load. */
public final class EchoProvider implements Echo {
    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        application.offer(Echo.class, new EchoProvider());
        Application.printLine("READY " + flags.number("port", 20880));
        application.untilTheEnd();
    }

    @Override
    public String text(String x) {
        return x;
    }
}
