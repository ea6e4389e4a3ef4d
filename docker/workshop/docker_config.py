"""JupyterHub's configuration for compose.yml: the sign-in of jupyterhub_config.py, and one container per learner.

Learners can't read each other's files or the host's. Anyone with the class's password can still sign in as any
learner.
"""

from pathlib import Path

c = get_config()  # noqa: F821 - defined by JupyterHub
# Use the full path. JupyterHub silently skips a file that it can't find, which would drop the sign-in settings.
load_subconfig(str(Path(__file__).with_name("jupyterhub_config.py")))  # noqa: F821

c.JupyterHub.spawner_class = "docker"
c.JupyterHub.hub_ip = "0.0.0.0"
c.JupyterHub.hub_connect_ip = "hub"
# The class dashboard can't work here, because the hub can't see the volumes with the learners' regions.
c.JupyterHub.services = []
c.DockerSpawner.image = "aurora-lab/workshop"
c.DockerSpawner.network_name = "aurora-workshop"
c.DockerSpawner.remove = True
# A learner's work is kept in a volume that outlives the container. See `docker volume ls`.
c.DockerSpawner.volumes = {"aurora-workshop-{username}": "/home/learner"}

# Limits per learner. docs/instructors/hosting.md gives the typical usage.
c.DockerSpawner.mem_limit = "2G"
c.DockerSpawner.cpu_limit = 2
