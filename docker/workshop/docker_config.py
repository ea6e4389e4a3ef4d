"""JupyterHub's configuration for compose.yml: the sign-in of jupyterhub_config.py, and one container per learner.

Learners can't read each other's files, the host's, or the solutions, which only the hub's image has.
"""

from pathlib import Path

from aurora_lab.workshop.one_server import configure_docker

c = get_config()  # noqa: F821 - defined by JupyterHub
# Use the full path. JupyterHub silently skips a file that it can't find, which would drop the sign-in settings.
load_subconfig(str(Path(__file__).with_name("jupyterhub_config.py")))  # noqa: F821

configure_docker(c)
c.DockerSpawner.image = "aurora-lab/workshop"
c.DockerSpawner.network_name = "aurora-workshop"
# A learner's work is kept in a volume that outlives the container. See `docker volume ls`.
c.DockerSpawner.volumes = {"aurora-workshop-{username}": "/home/learner"}

# Limits per learner. docs/instructors/hosting.md gives the typical usage.
c.DockerSpawner.mem_limit = "2G"
c.DockerSpawner.cpu_limit = 2
