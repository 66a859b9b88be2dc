package org.orana.interop;

import de.codecentric.boot.admin.server.config.EnableAdminServer;
import java.io.IOException;
import java.io.OutputStream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** The server of Spring Boot Admin, which monitors all instances that it discovers. Prints <code>READY</code>. */
@SpringBootApplication
@EnableAdminServer
public class AdminApplication {
    public static void main(String[] arguments) throws IOException {
        SpringApplication.run(AdminApplication.class, arguments);
        System.out.println("READY");
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }
}
