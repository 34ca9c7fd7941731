# An example configuration of Prometheus. Use one job for each chain, with a name that begins with
# `tintype`: the alerts and the board compare the nodes of a job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: tintype
    static_configs:
      # Each node's `[http] address`. A node accepts a host name only if `allowed_hosts` lists it.
      # Add the address of `tintype backup --http`, too.
      - targets: ["127.0.0.1:26001", "127.0.0.1:26003", "127.0.0.1:26005", "127.0.0.1:26007"]

  # On a private chain, `authorization` names the output of
  # `tintype token add prometheus --scope read`. A node with a token of its own needs an entry of
  # its own, whose label keeps it in the job.
  # - job_name: tintype-paris
  #   scheme: https
  #   tls_config: {ca_file: /etc/prometheus/ca.pem}
  #   authorization: {credentials_file: /etc/prometheus/paris.token}
  #   static_configs:
  #     - targets: ["192.0.2.1:26001"]
  #       labels: {job: tintype}
