# Three nodes that share a PostgreSQL database, behind Caddy, with automatic TLS certificates:
#
#     docker build --file deploy/Dockerfile --tag cluster-server .
#     docker run --rm cluster-server gen-secrets > deploy/secrets.env
#     DOMAIN=example.org DATABASE_PASSWORD=… docker compose --file deploy/compose.several.yaml up --detach
#
# To replace one node while the others keep running:
#
#     docker compose --file deploy/compose.several.yaml exec server-1 cluster-server drain
#
# It exits, and Docker restarts it. For separate machines, see docs/SCALING.md. Docker has never run this file: its
# authors had no Docker daemon.

name: cluster-several

x-server: &server
  image: cluster-server
  restart: unless-stopped
  depends_on:
    database: { condition: service_healthy }
  env_file: secrets.env
  environment:
    DATABASE_URL: postgres://cluster:${DATABASE_PASSWORD:?set DATABASE_PASSWORD to letters and digits of your choice}@database/cluster
    # Caddy is the only entry point: the nodes publish no ports.
    TRUST_PROXY: "1"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 262144
  # Covers the largest SHUTDOWN_GRACE_SEC plus cleanup. By default the server stops within seconds.
  stop_grace_period: 6m

services:
  server-1:
    <<: *server
    volumes: ["data-1:/data"]
  server-2:
    <<: *server
    volumes: ["data-2:/data"]
  server-3:
    <<: *server
    volumes: ["data-3:/data"]

  database:
    image: postgres:17-alpine
    restart: unless-stopped
    environment:
      POSTGRES_USER: cluster
      POSTGRES_DB: cluster
      POSTGRES_PASSWORD: ${DATABASE_PASSWORD}
    volumes: ["database:/var/lib/postgresql/data"]
    healthcheck:
      test: ["CMD", "pg_isready", "-U", "cluster"]
      interval: 2s

  caddy:
    image: caddy:2-alpine
    restart: unless-stopped
    depends_on: [server-1, server-2, server-3]
    ports: ["80:80", "443:443", "443:443/udp"]
    environment:
      DOMAIN: ${DOMAIN:?set DOMAIN to the name under which this machine is reached}
    volumes:
      - ./Caddyfile.several:/etc/caddy/Caddyfile:ro
      - certificates:/data
    read_only: true
    tmpfs: [/config]
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]

volumes:
  data-1:
  data-2:
  data-3:
  database:
  certificates:
