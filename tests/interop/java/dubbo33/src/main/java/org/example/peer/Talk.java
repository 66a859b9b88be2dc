package org.example.peer;

import com.google.protobuf.StringValue;
import org.apache.dubbo.common.stream.StreamObserver;

/** The service of talk.proto without generated code: on the wire, a {@code StringValue} is the text of a word. */
public interface Talk {
    StringValue echo(StringValue word) throws Exception;

    void count(StringValue word, StreamObserver<StringValue> answers);

    StreamObserver<StringValue> join(StreamObserver<StringValue> answer);

    StreamObserver<StringValue> chat(StreamObserver<StringValue> answers);
}
