# 支付服务 / payment-service
server:
  port: 8080
  shutdown: graceful
spring:
  datasource:
    url: jdbc:mysql://@DATABASE@:3306/payment
    username: payment
    password: @PASSWORD@
    hikari:
      maximum-pool-size: @POOL@
      connection-timeout: 3000
payment:
  channels: [alipay, wechat]
  callback-url: ${GATEWAY_URL}/pay/callback
  expire-after: @EXPIRY@
  retry:
    attempts: 3
    backoff: 200ms
  risk:
    enabled: true
    single-limit: 50000  # 单笔限额, yuan
    daily-limit: 200000
logging:
  level:
    com.shop.payment: @LEVEL@
