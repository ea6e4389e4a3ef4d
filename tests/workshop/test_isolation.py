"""Tests what a learner on one server can reach, in a hub that a teacher has started from a private home."""

import ast
import json
import os
import pwd
import secrets
import shutil
import ssl
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from urllib.error import HTTPError, URLError

import psutil
import pytest

from aurora_lab.workshop.one_server import NEEDS_ROOT
from support import ROOT
from support.commands import run_command
from support.course.jupyterhub import CREATE_CLUSTER, run_hub, run_sql, sign_in, workshop_folder
from support.course.jupyterlab import TIMEOUT_SECONDS, run_in_kernel
from support.waiting import eventually

pytestmark = [pytest.mark.root, pytest.mark.slow, pytest.mark.timeout(1200)]

(README_LINE,) = [line.strip() for line in NEEDS_ROOT.splitlines() if " sudo .venv" in line]
LONGEST_NAME = "Я" * 60


def evaluate(learner, expression):
    """Return the value in a new kernel, or the name of the exception."""
    code = f"""
import boto3, glob, os, pathlib, psutil, subprocess, sys
try:
    print(repr({expression}))
except Exception as error:
    print(repr(type(error).__name__))
"""
    return ast.literal_eval(run_in_kernel(learner, code))


def install_like_uv(home):
    """Return a clone whose Python is reached through a linked folder in `home`."""
    pythons = home / ".local/share/uv/python"
    pythons.mkdir(parents=True)
    clone = home / "course"
    clone.mkdir()
    names = ["aurora_lab", "lessons", "checks", "solutions", "docker", "docs", "pyproject.toml"]
    for sources, target in (
        ([ROOT / name for name in names], clone),
        ([Path(sys.base_prefix).resolve()], pythons / "cpython-3.15.99"),
        ([sys.prefix], clone / ".venv"),
    ):
        run_command(["cp", "-a", *sources, target], check=True, timeout=600)
    (link := pythons / "cpython-3.15").symlink_to(pythons / "cpython-3.15.99")
    (python := clone / ".venv/bin/python").unlink()
    python.symlink_to(link / "bin/python3")
    (clone / ".venv/pyvenv.cfg").write_text(f"home = {link}/bin\n")
    for file in [*clone.glob(".venv/lib/*/site-packages/*.pth"), clone / ".venv/bin/aurora-lab"]:
        file.write_text(
            file.read_text().replace(sys.prefix, str(clone / ".venv")).replace(str(ROOT), str(clone))
        )
    for folder in list(clone.glob("aurora_lab/**/__pycache__")):
        shutil.rmtree(folder)
    return clone


@pytest.fixture(scope="module")
def school(tmp_path_factory):
    """The part of the README's line that sudo runs, with the variables that sudo sets."""
    teacher = pwd.getpwnam("daemon")
    with workshop_folder() as home:
        clone = install_like_uv(home)
        (home / "private.txt").write_text("the teacher's")
        run_command(["chown", "-R", "daemon:", home], check=True, timeout=600)
        home.chmod(0o700)
        folder = home / "aurora-workshop"
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "WORKSHOP_FOLDER": str(folder)}
        environment |= {"SUDO_UID": str(teacher.pw_uid), "HOME": str(logs := tmp_path_factory.mktemp("root"))}
        command = README_LINE.partition(" sudo ")[2].split()
        with run_hub(logs, command=command, cwd=clone, env=environment) as hub:
            password = (folder / "password").read_text()
            ann, bob = (sign_in(hub.url, name, password) for name in ("ann", LONGEST_NAME))
            with ThreadPoolExecutor() as pool:
                list(pool.map(lambda learner: learner.start_server(), (ann, bob)))
            yield SimpleNamespace(**locals())


def test_each_learner_has_a_user_and_a_private_home(school):
    identity = "[os.getresuid(), os.getresgid(), os.getgroups()]"
    uids = set()
    for learner in (school.ann, school.bob):
        home = (school.folder / "learners" / learner.name).stat()
        assert evaluate(learner, identity) == [(home.st_uid,) * 3, (home.st_gid,) * 3, []]
        assert home.st_mode & 0o777 == 0o700
        uids.add(home.st_uid)
    assert len(uids - {0, school.teacher.pw_uid}) == 2


def test_learner_finds_no_file_of_the_teacher_the_hub_or_a_classmate_and_no_solution(school):
    school.bob.call_api(
        "api/contents/mine.txt", {"type": "file", "format": "text", "content": "x"}, method="PUT"
    )
    paths = [
        school.home / "private.txt",
        school.folder / "teacher-password",
        school.folder / "generated-key.pem",
        school.folder / "jupyterhub.sqlite",
        school.folder / "learners" / school.bob.name / "aurora-lab/mine.txt",
        school.clone / "solutions/00_start_here.py",
        ROOT / "solutions/00_start_here.py",
    ]
    assert all(path.exists() for path in paths)
    assert evaluate(school.ann, f"[path for path in {list(map(str, paths))} if os.path.exists(path)]") == []
    assert evaluate(school.ann, f"open('{school.clone}/aurora_lab/__init__.py', 'a')") in {
        "OSError",
        "PermissionError",
    }


def test_learner_has_nothing_of_the_hubs_processes(school):
    uid = evaluate(school.ann, "os.getuid()")
    assert evaluate(school.ann, "{each.uids().real for each in psutil.process_iter() if each.pid != 1}") == {
        uid
    }
    sockets = "{os.stat(path).st_uid for path in glob.glob('/tmp/**/socket', recursive=True)}"
    assert evaluate(school.ann, sockets) <= {uid}
    for process in psutil.process_iter(["uids", "open_files"]):
        if process.info["uids"].real == uid:
            assert str(school.logs / "hub.log") not in [
                file.path for file in process.info["open_files"] or ()
            ]


def test_cluster_serves_its_learner_and_its_region_refuses_a_classmate(school):
    run_in_kernel(school.bob, CREATE_CLUSTER)
    assert "42000" in run_sql(school.bob, "select 6 * 7000")
    url = evaluate(school.bob, "os.environ['AWS_ENDPOINT_URL']")
    count = f"len(boto3.client('rds', endpoint_url={url!r}).describe_db_clusters()['DBClusters'])"
    assert (evaluate(school.bob, count), evaluate(school.ann, count)) == (1, "ClientError")


def test_process_beyond_the_memory_limit_dies_alone(school):
    program = "import time; data = b'x' * (2200 << 20); time.sleep(200)"
    assert evaluate(school.ann, f"subprocess.run([sys.executable, '-c', {program!r}]).returncode") == -9
    assert evaluate(school.ann, "boto3.client('rds').describe_db_clusters()['DBClusters']") == []
    assert evaluate(school.ann, "psutil.Process().rlimit(psutil.RLIMIT_NPROC)") == (2000, 2000)


def test_teacher_is_refused_by_a_learners_server(school):
    teacher = sign_in(school.hub.url, "teacher", (school.folder / "teacher-password").read_text())
    assert "The class" in teacher.fetch_page("services/class/")
    for visit in (
        lambda: school.ann.call_api("api/contents", token=teacher.token),
        lambda: teacher.fetch_page("user/ann/lab"),
    ):
        with pytest.raises(HTTPError) as raised:
            visit()
        raised.value.close()
        assert raised.value.code in {403, 404}


def test_hub_speaks_only_https_and_its_certificate_file_verifies_it(school):
    context = ssl.create_default_context(cafile=school.folder / "generated-certificate.pem")
    with urllib.request.urlopen(
        f"{school.hub.url}/hub/api", timeout=TIMEOUT_SECONDS, context=context
    ) as page:
        assert "version" in json.load(page)
    with pytest.raises((URLError, ConnectionError)):
        urllib.request.urlopen(school.hub.url.replace("https", "http"), timeout=TIMEOUT_SECONDS)


def test_clone_stays_the_teachers_who_collects_the_work_without_sudo(school):
    text = secrets.token_hex()
    file = school.ann.call_api("api/contents/00_start_here.ipynb")
    next(cell for cell in file["content"]["cells"] if cell["id"] == "answer-00-1")["source"] = (
        f"version = {text!r}"
    )
    school.ann.call_api("api/contents/00_start_here.ipynb", file, method="PUT")
    command = [
        "setpriv",
        "--reuid=daemon",
        "--regid=daemon",
        "--clear-groups",
        ".venv/bin/aurora-lab",
        "class",
    ]
    environment = {"PATH": os.defpath, "HOME": str(school.home)}

    def is_collected():
        result = run_command([*command, "--collect", "all.zip"], cwd=school.clone, env=environment)
        if result.returncode:
            assert "There is no learner's region" in result.stderr
            return False
        shutil.unpack_archive(school.clone / "all.zip", school.logs / "all")
        return any(text in path.read_text() for path in school.logs.glob("all/ann/*/*.ipynb"))

    eventually(is_collected, "the notebook is in the teacher's zip file", TIMEOUT_SECONDS)
    others = ["find", school.home, "-path", school.folder, "-prune", "-o", "!", "-user", "daemon", "-print"]
    assert run_command(others).stdout == ""
    assert list(school.clone.glob("aurora_lab/course/__pycache__/lab.*.pyc")), "kernels would compile the lab"


def test_server_starts_after_the_fork_server_was_killed(school):
    children = psutil.Process(school.hub.process.pid).children()
    (fork_server,) = [child for child in children if "aurora_lab.grader.forkserver" in child.cmdline()]
    fork_server.kill()
    cy = sign_in(school.hub.url, "cy", school.password)
    cy.start_server()
    assert (evaluate(cy, "1"), evaluate(school.ann, "2")) == (1, 2)


def test_without_root_the_hub_names_the_readmes_line_and_docker(school):
    command = ["setpriv", "--reuid=daemon", "--regid=daemon", "--clear-groups", *school.command]
    environment = {"PATH": os.defpath, "WORKSHOP_FOLDER": str(unused := school.home / "unused")}
    result = run_command(command, cwd=school.clone, env=environment)
    assert (result.returncode, result.stderr.strip(), unused.exists()) == (1, NEEDS_ROOT.strip(), False)
    assert README_LINE in (ROOT / "README.md").read_text()
