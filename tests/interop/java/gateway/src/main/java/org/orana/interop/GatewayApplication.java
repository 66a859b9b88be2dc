package org.orana.interop;

import java.io.IOException;
import java.io.OutputStream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Spring Cloud Gateway. Its routes are settings. Prints <code>READY</code>. */
@SpringBootApplication
public class GatewayApplication {
    public static void main(String[] arguments) throws IOException {
        SpringApplication.run(GatewayApplication.class, arguments);
        System.out.println("READY");
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }
}
