package org.example.traces;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.net.InetAddress;
import org.apache.dubbo.common.utils.NetUtils;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/**
 * Both ends of a trace, without any code for tracing. Arguments: the ports for {@code dubbo://} and for
 * Triple. Prints {@code READY}. Each line of input is the URL of a provider to call, and is answered with
 * {@code FOUND} and the result.
 */
public final class TracedPeer {
    public static void main(String[] args) throws Exception {
        // Dubbo would listen at the address of the machine.
        Field address = NetUtils.class.getDeclaredField("LOCAL_ADDRESS");
        address.setAccessible(true);
        address.set(null, InetAddress.getLoopbackAddress());

        ApplicationConfig application = new ApplicationConfig("java");
        application.setQosEnable(false);
        ServiceConfig<Stock> service = new ServiceConfig<>();
        service.setInterface(Stock.class);
        service.setRef(item -> item + " from Java");
        DubboBootstrap.getInstance()
                .application(application)
                .registry(new RegistryConfig(RegistryConfig.NO_AVAILABLE))
                .protocol(protocol("dubbo", args[0]))
                .protocol(protocol("tri", args[1]))
                .service(service)
                .start();
        System.out.println("READY");

        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String url = lines.readLine(); url != null; url = lines.readLine()) {
            ReferenceConfig<Stock> reference = new ReferenceConfig<>();
            reference.setInterface(Stock.class);
            reference.setUrl(url);
            reference.setScope("remote");
            reference.setTimeout(60_000);
            reference.setRetries(0);
            System.out.println("FOUND " + reference.get().find("tea"));
        }
        System.exit(0);
    }

    private static ProtocolConfig protocol(String name, String port) {
        ProtocolConfig protocol = new ProtocolConfig(name, Integer.parseInt(port));
        protocol.setHost("127.0.0.1");
        return protocol;
    }
}
