# The node image, for a machine whose own files cannot make one (macOS, Windows) and that has an image registry:
#
#   docker build -t aurora-lab/postgres:17 docker/postgres
#
# On Linux this is not needed: `aurora-lab start --runtime containers` makes the image from the PostgreSQL
# that is installed with the package, in seconds and without a registry (aurora_lab/emulator/runtime/image.py).
# For clusters of another major version: `--build-arg MAJOR=18`, and `:18` in the name.
ARG MAJOR=17
ARG BASE=postgres:${MAJOR}-bookworm
FROM ${BASE}
ARG MAJOR

# Servers and tools are called by their bare names, and run as a user that the region names.
ENV PATH=/usr/lib/postgresql/${MAJOR}/bin:/opt/postgresql/bin:/usr/local/bin:/usr/bin:/bin LC_ALL=C
ENTRYPOINT []
CMD ["postgres", "--version"]
STOPSIGNAL SIGINT
