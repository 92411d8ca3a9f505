# Builds Hermod with its web UI:
#
#   docker build -t hermod .
#   docker run -p 127.0.0.1:8080:8080 -v hermod:/var/lib/hermod --stop-timeout 45 hermod
FROM docker.io/library/node:26-bookworm-slim AS interface
WORKDIR /src
COPY api api
COPY docs/errors docs/errors
COPY ui ui
WORKDIR /src/ui
RUN npm ci --no-audit --no-fund && npm run build

FROM docker.io/library/rust:1.100-slim-bookworm AS program
WORKDIR /src
COPY . .
COPY --from=interface /src/ui/dist ui/dist
RUN scripts/release /dist

# The base image has a shell, for the health check and for debugging.
FROM docker.io/library/debian:bookworm-slim
# The packages are deliberately unpinned, so that they are always current. `hermod migrate` needs a
# pg_dump as new as its source, so that comes from the PostgreSQL project's repository.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates postgresql-common \
    && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y \
    && apt-get install -y --no-install-recommends postgresql-client-18 \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --user-group --home-dir /var/lib/hermod --no-create-home --shell /usr/sbin/nologin hermod \
    && install -d -m 700 -o hermod -g hermod /var/lib/hermod
COPY --from=program /dist/hermod /usr/local/bin/hermod
# A numeric ID lets Kubernetes verify that the user is not root.
USER 10001:10001
WORKDIR /var/lib/hermod
VOLUME /var/lib/hermod
# TMPDIR holds spill files that are too large for memory. With it on the volume, nothing is written elsewhere.
ENV HERMOD_MODE=standalone HERMOD_DATA_DIR=/var/lib/hermod HERMOD_LISTEN=0.0.0.0 HERMOD_LOG_FORMAT=json TMPDIR=/var/lib/hermod
EXPOSE 8080 50051
STOPSIGNAL SIGTERM
# Checks liveness, not readiness: some orchestrators restart unhealthy containers, which does not help a node that is
# waiting for its peers. `hermod health` also works with TLS; plain HTTP covers a node started with `--data-dir`.
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m --retries=6 CMD ["bash", "-c", \
    "hermod health || { exec 3<>/dev/tcp/127.0.0.1/${HERMOD_PORT:-8080} && printf 'GET /livez HTTP/1.0\\r\\n\\r\\n' >&3 && head -n 1 <&3 | grep -q ' 200 '; }"]
ENTRYPOINT ["hermod"]
