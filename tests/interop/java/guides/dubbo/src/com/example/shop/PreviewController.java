package com.example.shop;

import com.example.api.StockService;
import org.apache.dubbo.config.annotation.DubboReference;
import org.apache.dubbo.rpc.RpcContext;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The calls with a tag in docs/guides/canary-deployments.md. */
@RestController
public class PreviewController {
    @DubboReference
    private StockService stock;

    @GetMapping("/preview/tea")
    public String previewTea() {
        RpcContext.getContext().setAttachment("dubbo.tag", "gray");
        return stock.find("tea") + "\n";
    }
}
