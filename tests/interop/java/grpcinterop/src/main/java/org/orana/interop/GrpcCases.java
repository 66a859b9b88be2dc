package org.orana.interop;

import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannelBuilder;
import io.grpc.TlsChannelCredentials;
import io.grpc.testing.integration.AbstractInteropTest;
import java.io.File;

/**
 * Runs the official cases against a server. Arguments: {@code PORT CASE,CASE,... [AUTHORITY_FILE]}; the
 * file switches TLS on. Prints {@code ok CASE} or {@code bad CASE: ...} for each case.
 *
 * <p>The official {@code TestServiceClient} calls the same methods, but runs one case in each process and
 * trusts only a built-in authority.
 */
public final class GrpcCases extends AbstractInteropTest {
    private final int port;
    private final ChannelCredentials credentials;

    private GrpcCases(int port, ChannelCredentials credentials) {
        this.port = port;
        this.credentials = credentials;
    }

    public static void main(String[] args) throws Exception {
        ChannelCredentials credentials = args.length > 2
                ? TlsChannelCredentials.newBuilder().trustManager(new File(args[2])).build()
                : InsecureChannelCredentials.create();
        for (String name : args[1].split(",")) {
            GrpcCases cases = new GrpcCases(Integer.parseInt(args[0]), credentials);
            cases.setUp();
            try {
                cases.run(name);
                System.out.println("ok " + name);
            } catch (Exception | AssertionError e) {
                e.printStackTrace();
                System.out.println("bad " + name + ": " + String.valueOf(e).replace('\n', ' '));
            } finally {
                cases.tearDown();
            }
        }
        System.exit(0);
    }

    private void run(String name) throws Exception {
        switch (name) {
            case "empty_unary" -> emptyUnary();
            case "large_unary" -> largeUnary();
            case "client_compressed_unary_noprobe" -> clientCompressedUnary(false);
            case "client_streaming" -> clientStreaming();
            case "client_compressed_streaming_noprobe" -> clientCompressedStreaming(false);
            case "server_streaming" -> serverStreaming();
            case "ping_pong" -> pingPong();
            case "empty_stream" -> emptyStream();
            case "custom_metadata" -> customMetadata();
            case "status_code_and_message" -> statusCodeAndMessage();
            case "special_status_message" -> specialStatusMessage();
            case "unimplemented_method" -> unimplementedMethod();
            case "unimplemented_service" -> unimplementedService();
            case "cancel_after_begin" -> cancelAfterBegin();
            case "cancel_after_first_response" -> cancelAfterFirstResponse();
            case "timeout_on_sleeping_server" -> timeoutOnSleepingServer();
            default -> throw new IllegalArgumentException("unknown case");
        }
    }

    @Override
    protected ManagedChannelBuilder<?> createChannelBuilder() {
        return Grpc.newChannelBuilderForAddress("127.0.0.1", port, credentials);
    }

    /** The statistics are those of a Java server in the same process. */
    @Override
    protected boolean metricsExpected() {
        return false;
    }

    @Override
    protected int operationTimeoutMillis() {
        return 60_000;
    }
}
