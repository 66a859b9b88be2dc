## Messages of the API

message-statistics-of-hosts = The statistics of a host are not divided by service or method.
message-statistics-period = The period must start before it ends and span at most 31 days.

## The page

monitor-summary = { $count ->
    [one] 1 call from { $from } to { $to }; { $share } failed.
   *[other] { $count } calls from { $from } to { $to }; { $share } failed.
  }
monitor-no-calls = No calls were reported from { $from } to { $to }.
monitor-period = Period
monitor-span-1h = Last hour
monitor-span-6h = Last 6 hours
monitor-span-24h = Last 24 hours
monitor-span-7d = Last 7 days
monitor-span-30d = Last 30 days
monitor-span-own = Custom range
monitor-side = Reported by
monitor-side-provider = Reported by providers
monitor-side-consumer = Reported by consumers
monitor-list = Top list
monitor-compare = Compare with yesterday
monitor-filter-service = Service: { $value }
monitor-filter-method = Method: { $value }
monitor-filter-application = Application: { $value }
monitor-filter-host = Host: { $value }
monitor-remove-filter = Remove this filter
monitor-earlier = Earlier
monitor-later = Later
monitor-zoom-out = Zoom out
monitor-zoom-in = Zoom in
monitor-as-table = View as table
monitor-time = Time
monitor-setup = How to collect call statistics
monitor-setup-reports = Dubbo 2.6 to 3.2 and the Rust SDK send reports once a minute. Start the server with <code>--monitor 127.0.0.1:7070</code>, and give each application this property. Outside of the default namespace, set <code>dubbo.monitor.address</code> to that address instead.
monitor-setup-prometheus = Dubbo 3.3 has metrics for Prometheus instead. Let Prometheus find the processes here, and give its address to the server as the <code>prometheus</code> setting:

## Charts

monitor-all-calls = All calls
monitor-top-methods = The { $count } busiest methods
monitor-calls-so-far = { $count } so far; too early for a rate
monitor-of-all-methods = all methods combined
monitor-chart-calls = Calls per minute
monitor-chart-errors = Failed calls
monitor-chart-time = Average latency
monitor-today = This period
monitor-yesterday = A day earlier
monitor-mark-release = { $address } started
monitor-mark-drain = { $address } drained
monitor-mark-end-drain = { $address } undrained
monitor-mark-undo = Change undone
monitor-mark-change = { $name } changed

## Top lists

monitor-by-service = By service
monitor-by-method = By method
monitor-by-application = By application
monitor-by-host = By host
monitor-by-caller-and-service = By caller and service
monitor-by-caller = By caller
monitor-row-service = Service
monitor-row-method = Method
monitor-row-application = Application
monitor-row-host = Host
monitor-row-caller-and-service = Caller
monitor-calls = Calls
monitor-per-minute = Calls/min
monitor-errors = Errors
monitor-average = Average
monitor-slowest = Slowest
monitor-concurrent = Peak concurrency
