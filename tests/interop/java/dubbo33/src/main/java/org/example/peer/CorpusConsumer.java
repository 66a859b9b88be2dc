package org.example.peer;

/**
 * Calls all methods of {@link Corpus} and checks the results. Prints {@code ok NAME} or {@code bad NAME
 * expected ... got ...}, and {@code DONE N ok M bad} at the end. The exit code is 0 if all cases passed.
 * {@link CaseRunner} describes how to select cases.
 *
 * <p>Dubbo 3.3.6 and 2.7.23 pass all cases in all four combinations, with and without ZooKeeper, except:
 * <ul>
 * <li>A provider of 2.7 answers generic JSON calls with plain values: use {@code --except json}.
 * <li>A consumer of 2.7 without a registry ignores the attachments of responses, and sends the
 * attachments of a call again with the next one. These two cases are left out.
 * </ul>
 */
public final class CorpusConsumer {
    private static final long PATIENCE_MILLIS = 60_000;

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        Corpus corpus = application.refer(Corpus.class);
        waitForProvider(corpus);
        Application.printLine("READY");
        CaseRunner cases = new CaseRunner(flags);
        new TypeCases(cases, corpus).run();
        new OutcomeCases(cases, corpus, application).run();
        new GenericCases(cases, application).run();
        Application.leave(cases.done() ? 0 : 1);
    }

    private static void waitForProvider(Corpus corpus) throws InterruptedException {
        long deadline = System.currentTimeMillis() + PATIENCE_MILLIS;
        for (;;) {
            try {
                corpus.echoString("there?");
                return;
            } catch (RuntimeException e) {
                if (System.currentTimeMillis() > deadline) {
                    throw e;
                }
                System.err.println("not yet: " + e.getMessage());
                Thread.sleep(100);
            }
        }
    }
}
