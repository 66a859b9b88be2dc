package com.example.orders;

import com.example.api.TypeService;
import org.apache.dubbo.config.annotation.DubboService;

@DubboService
public class TypeEcho implements TypeService {}
