# The server in a container: small, not as root, with a root file system that may be read-only.
#
#     docker build --file deploy/Dockerfile --tag cluster-server .
#
# The state is in /data. deploy/compose.yaml runs it behind Caddy, with automatic TLS certificates.
# This file was linted; it was never built or run by its authors, who had no Docker daemon.

FROM node:26-trixie-slim AS node

FROM rust:1.100-slim-trixie AS build
COPY --from=node /usr/local/bin /usr/local/bin
COPY --from=node /usr/local/lib/node_modules /usr/local/lib/node_modules
RUN rustup target add wasm32-unknown-unknown
WORKDIR /source
COPY . .
RUN cargo xtask build && mkdir -p /image/data && cp target/release/cluster-server /image/

# `cargo xtask package` packs this stage with what it takes from /image/.
FROM gcr.io/distroless/cc-debian13:nonroot
COPY --from=build /image/cluster-server /usr/local/bin/cluster-server
COPY --from=build --chown=65532:65532 /image/data /data
ENV HOST=0.0.0.0 PORT=8080 DATA_DIR=/data
EXPOSE 8080
VOLUME /data
USER 65532:65532
WORKDIR /data
HEALTHCHECK --start-period=30s CMD ["/usr/local/bin/cluster-server", "health"]
ENTRYPOINT ["/usr/local/bin/cluster-server"]
