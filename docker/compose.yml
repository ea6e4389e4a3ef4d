# The lessons in a container, for one learner with Docker and nothing else. In the repository's folder:
#
#   docker compose up
#
# It prints the address to open, and Ctrl-C ends it. After an update of the repository, add `--build`.
# `docker compose down --volumes` removes it, with notebooks and clusters.
#
# Notebooks and clusters lie in a volume and are there at the next `up`. Only this machine reaches the port. If it is
# taken, choose another: AURORA_LAB_PORT=9999. (Compose finds this file by `.env` in the repository's folder.)
name: aurora-lab

services:
  lessons:
    # No `image`: Compose would look for it in a registry first.
    build:
      context: ..
      dockerfile: docker/workshop/Dockerfile
    # The port is the same inside, so that the address that is printed is the one to open.
    command: [aurora-lab, serve, --ip, 0.0.0.0, --port, "${AURORA_LAB_PORT:-8888}"]
    ports: ["127.0.0.1:${AURORA_LAB_PORT:-8888}:${AURORA_LAB_PORT:-8888}"]
    volumes: ["home:/home/learner"]
    # Clusters are shut down first.
    stop_grace_period: 1m

volumes:
  home:
