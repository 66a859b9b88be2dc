# 搜索服务 / mall-search
search:
  index: products
  # Its instances fail their health checks unless this is a number.
  page-size: 50
