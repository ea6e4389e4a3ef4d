"""JupyterHub's configuration for compose.yml: the sign-in of jupyterhub_config.py, and one container per learner.

Learners can't read each other's files, the host's, or the solutions, which only the hub's image has.
"""

from pathlib import Path

c = get_config()  # noqa: F821 - defined by JupyterHub
# Use the full path. JupyterHub silently skips a file that it can't find, which would drop the sign-in settings.
load_subconfig(str(Path(__file__).with_name("jupyterhub_config.py")))  # noqa: F821

c.JupyterHub.spawner_class = "docker"
c.JupyterHub.hub_ip = "0.0.0.0"
c.JupyterHub.hub_connect_ip = "hub"
# Learners' containers reach the class service over Docker's network. Its port isn't published.
class_service = c.JupyterHub.services[0]
class_service["url"] = "http://127.0.0.1:10101"
class_service["command"][-1] = "0.0.0.0"
c.DockerSpawner.environment = {"AURORA_LAB_CLASS_URL": "http://hub:10101/services/class/"}
c.DockerSpawner.image = "aurora-lab/workshop"
c.DockerSpawner.network_name = "aurora-workshop"
c.DockerSpawner.remove = True
c.DockerSpawner.extra_create_kwargs = {
    "stop_timeout": 45
}  # Seconds to send the last report and stop the region.
# A learner's work is kept in a volume that outlives the container. See `docker volume ls`.
c.DockerSpawner.volumes = {"aurora-workshop-{username}": "/home/learner"}

# Limits per learner. docs/instructors/hosting.md gives the typical usage.
c.DockerSpawner.mem_limit = "2G"
c.DockerSpawner.cpu_limit = 2
