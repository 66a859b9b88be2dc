package org.orana.interop;

import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.ServerCredentials;
import io.grpc.ServerInterceptors;
import io.grpc.TlsServerCredentials;
import io.grpc.netty.NettyServerBuilder;
import io.grpc.testing.integration.TestServiceImpl;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.util.concurrent.Executors;

/**
 * Serves the official test service on two ports, without and with TLS. Arguments: {@code CERTIFICATE_FILE
 * KEY_FILE}. Prints {@code READY PLAIN_PORT TLS_PORT}.
 *
 * <p>The official {@code TestServiceServer} serves the same classes, but listens on all addresses.
 */
public final class GrpcServer {
    public static void main(String[] args) throws Exception {
        Server plain = start(InsecureServerCredentials.create());
        Server encrypted = start(TlsServerCredentials.create(new File(args[0]), new File(args[1])));
        System.out.println("READY " + plain.getPort() + " " + encrypted.getPort());
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    private static Server start(ServerCredentials credentials) throws IOException {
        TestServiceImpl service = new TestServiceImpl(Executors.newSingleThreadScheduledExecutor());
        return NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0), credentials)
                .addService(ServerInterceptors.intercept(service, TestServiceImpl.interceptors()))
                .build()
                .start();
    }
}
