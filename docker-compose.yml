# Four validators on one machine: `docker-compose up --build` (or `docker compose`),
# then http://127.0.0.1:9471. A record is final within a second, also while one of
# the four is stopped. Ten nodes more, which follow the chain:
# `docker-compose up --build --scale node=10`. With `--profile monitoring` before
# `up`, Prometheus and Grafana look at them all. `--profile serve` records by
# HTTP: see docs/serve.md.
# `docker-compose down -v` removes everything, the chain too.
#
# These variables change it:
#   LP2P_GENESIS                  your own genesis file, such as ./union.json
#   LP2P_API_PORT, LP2P_P2P_PORT  ports of this machine that lead to the first
#                                 node: 9471 on loopback, and 9470
#   LP2P_DOCKERFILE, LP2P_IMAGE   where the golang image cannot be pulled, run
#                                 deploy/binary.sh and set LP2P_DOCKERFILE to
#                                 deploy/Dockerfile.binary

x-node: &node
  image: ${LP2P_IMAGE:-lp2pnode}
  restart: unless-stopped
  stop_grace_period: 10s # a node ends within 5 s
  read_only: true # but for /data
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [ledger]

x-environment: &environment
  LP2P_API: 0.0.0.0:9471 # for Prometheus; from elsewhere, writing takes the token
  LP2P_GENESIS: /host/${LP2P_GENESIS:-../data/genesis.json} # yours, or that of setup
  LP2P_MINE_HEARTBEAT: "true" # with authority, the chain rests while nobody writes

# Your genesis file appears below /host. Without one, an empty file does.
x-genesis: &genesis
  type: bind
  source: ${LP2P_GENESIS:-/dev/null}
  target: /host/${LP2P_GENESIS:-none}
  read_only: true

services:
  # Makes the keys of the four nodes and the genesis file that names them as
  # validators. After the first time, it changes nothing.
  setup:
    <<: *node
    # Only here: services that build one image at the same time can fail.
    build:
      context: .
      dockerfile: ${LP2P_DOCKERFILE:-Dockerfile}
    restart: "no"
    volumes: ["cluster:/data"]
    command:
      - genesis
      - new
      - /data/genesis.json
      - --keep
      - --chain-id=cluster
      - --interval=200ms
      - --consensus=authority
      - --validator=/data/node1
      - --validator=/data/node2
      - --validator=/data/node3
      - --validator=/data/node4

  # Prometheus calls each validator by its name, which the node must allow.
  node1: &validator
    <<: *node
    pull_policy: never # setup builds it
    depends_on: {setup: {condition: service_completed_successfully}}
    volumes: ["cluster:/data", *genesis]
    environment: {<<: *environment, LP2P_DATA_DIR: /data/node1, LP2P_API_HOSTS: node1}
    ports:
      - "${LP2P_P2P_PORT:-9470}:9470"
      - "${LP2P_P2P_PORT:-9470}:9470/udp"
      - "127.0.0.1:${LP2P_API_PORT:-9471}:9471"

  node2: &other
    <<: *validator
    environment: {<<: *environment, LP2P_DATA_DIR: /data/node2, LP2P_API_HOSTS: node2}
    ports: []

  node3:
    <<: *other
    environment: {<<: *environment, LP2P_DATA_DIR: /data/node3, LP2P_API_HOSTS: node3}

  node4:
    <<: *other
    environment: {<<: *environment, LP2P_DATA_DIR: /data/node4, LP2P_API_HOSTS: node4}

  # None unless asked for by --scale. Each has a volume that has no name and
  # goes with `down -v`.
  node:
    <<: *other
    scale: 0
    environment: {<<: *environment, LP2P_GENESIS: "/host/${LP2P_GENESIS:-../cluster/genesis.json}"}
    volumes: ["cluster:/cluster:ro", *genesis]

  # Only with --profile serve. First make its key, once:
  # `docker-compose run --rm serve key new --no-passphrase`.
  serve:
    <<: *node
    profiles: [serve]
    pull_policy: never
    depends_on: [node1]
    volumes: ["serve:/data"]
    environment: {LP2P_API: "http://node1:9471"}
    command: [serve, "--address=0.0.0.0:9474", --token-file=/data/serve.token, --hosts=serve]
    ports: ["127.0.0.1:9474:9474"]

  # Only with --profile monitoring: http://127.0.0.1:3000 has the dashboard, and
  # http://127.0.0.1:9090/alerts what is wrong.
  prometheus:
    image: prom/prometheus:v2.53.4
    profiles: [monitoring]
    restart: unless-stopped
    networks: [ledger]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/monitoring/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:11.6.0
    profiles: [monitoring]
    restart: unless-stopped
    networks: [ledger]
    depends_on: [prometheus]
    ports: ["127.0.0.1:3000:3000"]
    environment: # it shows, and is asked from this machine only
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/lp2pnode.json
    volumes:
      - ./deploy/monitoring/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/monitoring/grafana/dashboards:/var/lib/grafana/dashboards:ro

networks:
  ledger: {}

# It belongs to the image's user, like the image's empty /data.
volumes:
  cluster: {}
  prometheus: {}
  serve: {}
