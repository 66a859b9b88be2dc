# 网关 / mall-gateway
spring:
  cloud:
    gateway:
      httpclient:
        pool:
          max-connections: @POOL@0
      routes:
        - id: search
          uri: lb://mall-search
          predicates:
            - Path=/search/**
logging:
  level:
    com.shop.gateway: @LEVEL@
