"""Starts the course as Binder does: with its command, behind a path prefix. Binder itself can't be run here."""

import subprocess
import urllib.error
import urllib.request
from contextlib import suppress

import psutil
import pytest

from aurora_lab.authoring.generated_blocks import update_generated_blocks
from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.course.places import find_places
from support import ROOT
from support.course.jupyterlab import JupyterLab, learner_environment, run_in_kernel
from support.course.lesson_sources import copy_course
from support.temp_folders import temporary_server_folder
from support.waiting import eventually

PREFIX, TOKEN, MEMORY_LIMIT = "/user/example-course-a1b2/", "from-binder", 2 * 10**9
CREATE_CLUSTER = """
import os
from aurora_lab import lab
os.environ.update(PGUSER="owner", PGPASSWORD="correct-horse-9", PGDATABASE="shop")
cluster = lab.cluster("shop")
cluster.create()
for number in (1, 2, 3):
    cluster.add_instance(f"shop-{number}")
print(cluster.query("select 6 * 7")[0][0])
"""


class PrefixedJupyterLab(JupyterLab):
    @property
    def root(self):
        return super().root + PREFIX.rstrip("/")


def binder_command(port):
    """The arguments of BinderHub's `BinderSpawnerMixin`, with loopback as the address."""
    settings = [f"base_url={PREFIX}", f"token={TOKEN}", "trust_xheaders=True", "default_url=/lab"]
    options = [f"--{app}.{setting}" for app in ("NotebookApp", "ServerApp") for setting in settings]
    return ["python3", "-c", "import os", "--ip=127.0.0.1", f"--port={port}", *options]


def is_serving(lab):
    with suppress(OSError):
        return lab.call_api("api/status")


@pytest.mark.slow
def test_course_starts_behind_binders_prefix_and_fits_its_memory():
    with temporary_server_folder() as folder, (folder / "stderr").open("w") as stderr:
        port, home = find_free_port(), Home(folder / "home")
        places = {"AURORA_LAB_HOME": str(home.folder), "AURORA_LAB_WORKSPACE": str(folder / "work")}
        command = [ROOT / ".binder" / "start", *binder_command(port)]
        process = subprocess.Popen(command, env=learner_environment(folder) | places, stderr=stderr)
        lab = PrefixedJupyterLab(process, f"http://127.0.0.1:{port}/?token={TOKEN}", folder / "stderr")
        try:
            eventually(lambda: process.poll() is not None or is_serving(lab), "JupyterLab answers", 120)
            assert process.poll() is None, lab.stderr_file.read_text()
            with urllib.request.urlopen(f"{lab.root}/?token={TOKEN}") as page:
                assert f"{PREFIX}lab/tree/" in page.url
            with pytest.raises(urllib.error.HTTPError, match="403") as refusal:
                lab.call_api("api/contents", token="wrong")
            refusal.value.close()
            assert run_in_kernel(lab, CREATE_CLUSTER).split()[-1] == "42"
            processes = set()
            for parent in (psutil.Process(process.pid), psutil.Process(home.info().pid)):
                processes |= {parent, *parent.children(recursive=True)}
            used = 0
            for each in processes:
                with suppress(psutil.Error):
                    used += (
                        each.memory_info().rss
                    )  # Shared memory counts several times, so this is an upper bound.
            assert used < MEMORY_LIMIT
        finally:
            lab.shut_down()
        assert home.info() is None


def test_repository_address_turns_on_the_links(tmp_path):
    places, readme = copy_course(find_places(), tmp_path), tmp_path / "README.md"
    readme.write_text((ROOT / "README.md").read_text(encoding="utf-8"), encoding="utf-8")
    (tmp_path / "pyproject.toml").write_text('[project.urls]\nRepository = "https://github.com/Ann/course"\n')
    assert len(list(update_generated_blocks(places, check=True))) == 1
    assert list(update_generated_blocks(places, check=False)) == []
    assert list(update_generated_blocks(places, check=True)) == []
    for address in (
        "mybinder.org/v2/gh/Ann/course/main",
        "codespaces.new/Ann/course",
        "ann.github.io/course/lessons/",
    ):
        assert f"(https://{address})" in readme.read_text(encoding="utf-8")
