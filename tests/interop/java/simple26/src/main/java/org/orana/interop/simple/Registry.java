package org.orana.interop.simple;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import com.alibaba.dubbo.common.URL;
import com.alibaba.dubbo.common.utils.NetUtils;
import com.alibaba.dubbo.common.utils.UrlUtils;
import com.alibaba.dubbo.config.ApplicationConfig;
import com.alibaba.dubbo.config.ProtocolConfig;
import com.alibaba.dubbo.config.RegistryConfig;
import com.alibaba.dubbo.config.ServiceConfig;
import com.alibaba.dubbo.registry.NotifyListener;
import com.alibaba.dubbo.registry.RegistryService;
import com.alibaba.dubbo.rpc.RpcContext;

/**
 * An in-memory registry, exported as a service of Dubbo 2.6. Arguments: {@code PORT full|category}.
 * Commands: {@code WIPE} deletes all data, {@code NOISE} sends a list with unrelated URLs to every
 * subscriber.
 */
public final class Registry implements RegistryService {
    private final RegistryStore<URL, NotifyListener> book;

    private Registry(boolean byCategory) {
        book = new RegistryStore<>(new Words(), byCategory);
    }

    public static void main(String[] args) throws Exception {
        Loopback.advertise(NetUtils.class);
        Registry registry = new Registry(args[1].equals("category"));
        ProtocolConfig protocol = new ProtocolConfig("dubbo", Integer.parseInt(args[0]));
        protocol.setHost("127.0.0.1");
        protocol.setPayload(64 << 20);
        ApplicationConfig application = new ApplicationConfig("registry");
        application.setQosEnable(false);
        protocol.setTransporter("netty4");
        ServiceConfig<RegistryService> service = new ServiceConfig<>();
        service.setApplication(application);
        service.setRegistry(new RegistryConfig("N/A"));
        service.setProtocol(protocol);
        service.setInterface(RegistryService.class);
        service.setRef(registry);
        Map<String, String> parameters = new HashMap<>();
        parameters.put("subscribe.1.callback", "true");
        parameters.put("unsubscribe.1.callback", "false");
        parameters.put("callbacks", "1000");
        parameters.put("ondisconnect", "disconnect");
        parameters.put("timeout", "5000");
        // A connection is closed if it is silent for three times this period.
        parameters.put("heartbeat", "3000");
        service.setParameters(parameters);
        service.export();
        LineProtocol.printLine("READY");
        LineProtocol.listen(line -> {
            if (line.equals("NOISE")) {
                registry.book.listeners().forEach(Registry::noise);
            }
            if (line.equals("WIPE")) {
                registry.book.wipe();
            }
            LineProtocol.printLine("DONE");
        });
    }

    @Override
    public void register(URL url) {
        book.register(client(), url);
    }

    @Override
    public void unregister(URL url) {
        book.unregister(client(), url);
    }

    @Override
    public void subscribe(URL url, NotifyListener listener) {
        book.subscribe(client(), url, listener);
    }

    @Override
    public void unsubscribe(URL url, NotifyListener listener) {
        book.unsubscribe(client(), url, listener);
    }

    @Override
    public List<URL> lookup(URL url) {
        return book.lookup(url);
    }

    /** Called by Dubbo when a connection has closed. */
    public void disconnect() {
        book.gone(client());
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    private static void noise(NotifyListener listener) {
        URL stranger = URL.valueOf("dubbo://127.0.0.1:1/com.example.NeverAskedFor");
        List list = new ArrayList<>(Arrays.asList("no url", null, 7, stranger, new java.util.Date()));
        listener.notify(null);
        listener.notify(Collections.singletonList(stranger));
        listener.notify(list);
    }

    private static String client() {
        return RpcContext.getContext().getRemoteAddressString();
    }

    private static final class Words implements RegistryStore.Words<URL, NotifyListener> {
        @Override
        public boolean matches(URL query, URL url) {
            return UrlUtils.isMatch(query, url);
        }

        @Override
        public String service(URL url) {
            return url.getServiceInterface();
        }

        @Override
        public String category(URL url) {
            return url.getParameter("category", "providers");
        }

        @Override
        public void tell(NotifyListener listener, List<URL> urls) {
            listener.notify(urls);
        }
    }
}
