"""Prepares one server for learners with Unix users of their own, in a hub that runs as root from a teacher's clone."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

from aurora_lab.emulator.controlplane.release import PACKAGE_DIR
from aurora_lab.workshop.accounts import run_tool
from aurora_lab.workshop.spawner import SHARED_RESOURCES, ForkingSpawner, list_course_paths

DOCKER_COMMAND = "docker compose -f docker/workshop/compose.yml up --build --detach"


def prepare_machine(spawner: type) -> None:
    """Exit with advice if learners couldn't be isolated, or couldn't run the lab. Otherwise, start the fork server."""
    if not issubclass(spawner, ForkingSpawner):  # Docker's configuration has gone on to choose another.
        return
    try:
        run_tool("unshare", "--mount-proc", "--pid", "--fork", "true")
    except OSError as error:
        sys.exit(
            "Learners can't be isolated here: that needs Linux's namespaces, which a container usually lacks "
            f"({error}). Use Docker instead:\n\n    {DOCKER_COMMAND}\n"
        )
    code = [sysconfig.get_path("stdlib"), sysconfig.get_path("purelib"), str(PACKAGE_DIR)]
    is_private = ("!", "-perm", "-o=r", "!", "-name", ".lock", "!", "-name", "*.pyc")
    if path := run_tool("find", "-H", *code, *list_course_paths(), *is_private, "-print", "-quit"):
        sys.exit(
            f"Learners may not read {path}, which the lab needs. Your home stays private if you run:\n\n"
            f"    chmod -R a+rX . '{Path(sys.base_prefix).resolve()}'\n"
        )
    sys.stderr.write(
        "Preparing the learners' Python and PostgreSQL. The first time, that takes a minute or two.\n"
    )
    # Learners can't store bytecode, and root's would leave files in the clone that the teacher can't delete.
    for path in code:
        owner = Path(path).stat()
        command = [sys.executable, "-IWignore", "-mcompileall", "-qq", "-x/tests?/", path]
        subprocess.run(command, user=owner.st_uid, group=owner.st_gid, extra_groups=[], cwd="/", check=False)
    os.environ["PYTHONDONTWRITEBYTECODE"] = "1"
    os.umask(0o022)  # Learners use root's downloads.
    SHARED_RESOURCES.fork_server_socket()
