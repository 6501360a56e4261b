# Scrapes the members' --listen-metrics-urls. A job named "etcd" fits etcd's own dashboards, too.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  # If you publish the manual, give the URL of its page Troubleshoot here, so that alerts link to it:
  # external_labels: {kvstore_runbook: "https://example.com/kvstore/docs/troubleshoot/index.html"}
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: kvstore
    static_configs:
      - targets: ["10.0.0.1:2381", "10.0.0.2:2381", "10.0.0.3:2381"]
