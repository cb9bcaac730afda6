# What Prometheus asks in `docker-compose --profile monitoring up`. For nodes
# elsewhere, take the rules and name the nodes under static_configs.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yml]

scrape_configs:
  - job_name: lp2pnode
    # The validators of docker-compose.yml. Docker drops the name of a stopped
    # container, so a target from DNS would vanish before NodeDown fires.
    static_configs:
      - targets: ["node1:9471", "node2:9471", "node3:9471", "node4:9471"]
    # Each container of the scaled service.
    dns_sd_configs:
      - names: [node]
        type: A
        port: 9471
        refresh_interval: 15s
