package com.example.stock;

import com.example.api.StockService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.dubbo.config.annotation.DubboService;
import org.springframework.beans.factory.annotation.Value;

@DubboService
public class Warehouse implements StockService {
    @Value("${dubbo.protocol.port}")
    private int port;

    public String find(String item) {
        return item + " from port " + port;
    }

    public String report() {
        LockSupport.parkNanos(TimeUnit.SECONDS.toNanos(3));
        return "all counted";
    }
}
