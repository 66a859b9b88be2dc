package org.example.peer;

import com.google.protobuf.StringValue;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.apache.dubbo.common.stream.StreamObserver;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.TriRpcStatus;

/** Triple with streams. {@code --serve talk|texts} prints READY; {@code --check talk|texts} prints RESULT. */
public final class StreamPeer {
    /** Streams of Java values. */
    public interface Texts {
        void count(String text, StreamObserver<String> answers);

        StreamObserver<String> chat(StreamObserver<String> answers);
    }

    public static void main(String[] args) throws Exception {
        Flags flags = new Flags(args);
        Application application = new Application(flags);
        if (flags.has("check")) {
            try {
                if (flags.text("check").equals("talk")) {
                    check(application.refer(Talk.class));
                } else {
                    check(application.refer(Texts.class));
                }
                Application.printLine("RESULT ok");
            } catch (Exception e) {
                Application.printLine("RESULT " + e);
            }
        } else if (flags.text("serve").equals("talk")) {
            application.offer(Talk.class, new TalkService());
        } else {
            application.offer(Texts.class, new TextService());
        }
        Application.printLine("READY");
        application.untilTheEnd();
    }

    private static void check(Talk talk) throws Exception {
        List<StringValue> words = List.of(StringValue.of("a"), StringValue.of("b"));
        expect(words.get(0), talk.echo(words.get(0)));
        expect("a", RpcContext.getClientResponseContext().getAttachment("peer-reply"));
        expect(words, exchange(talk::chat, words));
        expect("a,b", exchange(talk::join, words).get(0).getValue());
        // The field `number` is 3.
        StringValue three = StringValue.parseFrom(new byte[] {0x10, 3});
        expect(3, StreamPeer.<StringValue>receive(answers -> talk.count(three, answers)).size());
    }

    private static void check(Texts texts) {
        expect(List.of("a", "b"), exchange(texts::chat, List.of("a", "b")));
        expect(List.of("a", "a"), StreamPeer.<String>receive(answers -> texts.count("a", answers)));
    }

    private static void expect(Object expected, Object actual) {
        if (!expected.equals(actual)) {
            throw new IllegalStateException(actual + " instead of " + expected);
        }
    }

    private static <T> List<T> exchange(UnaryOperator<StreamObserver<T>> call, List<T> requests) {
        return receive(answers -> send(requests, call.apply(answers)));
    }

    private static <T> List<T> receive(Consumer<StreamObserver<T>> call) {
        MessageList<T> answers = new MessageList<>();
        call.accept(answers);
        return answers.join();
    }

    private static <T> void send(List<T> messages, StreamObserver<T> stream) {
        messages.forEach(stream::onNext);
        stream.onCompleted();
    }

    /** Completes with all messages of a stream. */
    private static final class MessageList<T> extends CompletableFuture<List<T>> implements StreamObserver<T> {
        private final List<T> messages = new ArrayList<>();

        public void onNext(T message) {
            messages.add(message);
        }

        public void onError(Throwable error) {
            completeExceptionally(error);
        }

        public void onCompleted() {
            complete(messages);
        }
    }

    public static final class TextService implements Texts {
        public void count(String text, StreamObserver<String> answers) {
            send(List.of(text, text), answers);
        }

        public StreamObserver<String> chat(StreamObserver<String> answers) {
            return answers;
        }
    }

    public static final class TalkService implements Talk {
        public StringValue echo(StringValue word) throws Exception {
            String[] order = word.getValue().split(":");
            if (order[0].equals("status")) {
                throw TriRpcStatus.fromCode(Integer.parseInt(order[1])).withDescription(order[2]).asException();
            } else if (order[0].equals("sleep")) {
                Thread.sleep(Long.parseLong(order[1]));
            }
            RpcContext.getServerResponseContext().setAttachment("peer-reply", word.getValue());
            return word;
        }

        public void count(StringValue word, StreamObserver<StringValue> answers) {
            send(List.of(word, word), answers);
        }

        public StreamObserver<StringValue> join(StreamObserver<StringValue> answer) {
            // No MessageList, because Dubbo takes a returned future for an asynchronous result.
            List<String> words = new ArrayList<>();
            return new StreamObserver<StringValue>() {
                public void onNext(StringValue word) {
                    words.add(word.getValue());
                }

                public void onError(Throwable error) {
                    answer.onError(error);
                }

                public void onCompleted() {
                    send(List.of(StringValue.of(String.join(",", words))), answer);
                }
            };
        }

        public StreamObserver<StringValue> chat(StreamObserver<StringValue> answers) {
            return answers;
        }
    }
}
