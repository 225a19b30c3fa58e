# Scrape every node by its own address, and give each cluster its own job that begins with "truba".
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: truba
    scrape_interval: 15s
    authorization:
      credentials_file: secrets/metrics-token
    static_configs:
      - targets: ["127.0.0.1:8080", "127.0.0.1:8081", "127.0.0.1:8082"]
