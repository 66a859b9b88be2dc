# Prometheus for a cluster with logins and TLS. docs/operate/monitoring.md explains the steps.
# The files that it names are in the same directory as this one.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster, with all its members. Keep `orana` in its name.
  - job_name: orana
    scheme: https
    tls_config:
      ca_file: orana-ca.pem
    authorization:
      credentials_file: orana-metrics.token
    static_configs:
      - targets: ["a:7710", "b:7710", "c:7710"]

  # The state of each service. All members return the same values. Keep `orana` out of the name of this job.
  - job_name: services
    metrics_path: /v1/prometheus/services
    scheme: https
    tls_config:
      ca_file: orana-ca.pem
    authorization:
      credentials_file: orana-discovery.token
    static_configs:
      - targets: ["a:7710", "b:7710", "c:7710"]

  # The applications that are registered in Orana. They never get this token.
  - job_name: applications
    http_sd_configs:
      - url: https://a:7710/v1/prometheus/targets
        refresh_interval: 15s
        tls_config:
          ca_file: orana-ca.pem
        authorization:
          # Prometheus 2.42 has no default for the type here.
          type: Bearer
          credentials_file: orana-discovery.token
