# 订单服务 / order-service
spring:
  datasource:
    url: jdbc:mysql://@DATABASE@:3306/orders
    hikari:
      maximum-pool-size: @POOL@
order:
  cancel-unpaid-after: @EXPIRY@
  max-items: 99
logging:
  level:
    com.shop.order: @LEVEL@
