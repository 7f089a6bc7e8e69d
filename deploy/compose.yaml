# The server behind Caddy, with automatic TLS certificates:
#
#     DOMAIN=example.org docker compose --file deploy/compose.yaml up --build --detach
#
# The client key is generated on first start and stored in the volume `data`:
#
#     docker compose --file deploy/compose.yaml cp server:/data/secrets.env - | tar -xO
#
# A test runs this configuration with the real programs and read-only file systems, but without Docker.

name: cluster

services:
  server:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    restart: unless-stopped
    environment:
      # Caddy is the only entry point: the server publishes no port.
      TRUST_PROXY: "1"
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 262144
    # Covers the largest SHUTDOWN_GRACE_SEC plus cleanup. By default the server stops within seconds.
    stop_grace_period: 6m

  caddy:
    image: caddy:2-alpine
    restart: unless-stopped
    depends_on: [server]
    ports: ["80:80", "443:443", "443:443/udp"]
    # No Caddyfile: Docker cannot write one into a read-only service.
    command:
      - caddy
      - reverse-proxy
      - --from
      - ${DOMAIN:?set DOMAIN to the name under which this machine is reached}
      - --to
      - server:8080
    volumes:
      - certificates:/data
    read_only: true
    tmpfs: [/config]
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
  certificates:
