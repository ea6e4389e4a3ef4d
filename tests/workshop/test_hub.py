"""Tests a class's JupyterHub and its configuration files in docker/workshop/."""

import importlib
import importlib.util
import json
import os
import re
import signal
import urllib.error
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest
import yaml
from traitlets.config.loader import Config, PyFileConfigLoader

from aurora_lab.common.home import Home
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.workshop.progress import read_class_status
from support import ROOT, marks
from support.course.jupyterhub import Hub, HubUser, run_hub, sign_in, start_hub, workshop_folder
from support.course.jupyterlab import TIMEOUT_SECONDS, learner_environment, run_in_kernel, run_in_terminal
from support.course.own_course import write_own_course
from support.fakes.lab_api import RunCli
from support.fakes.package_mirror import serve_mirror
from support.waiting import eventually

pytestmark = marks.isolated_cli

WORKSHOP = ROOT / "docker" / "workshop"
MISSING = [name for name in ("jupyterhub", "dockerspawner") if not importlib.util.find_spec(name)]

CREATE_CLUSTER_CELL = """
import boto3, os
rds = boto3.client("rds")
rds.create_db_cluster(DBClusterIdentifier="shop", Engine="aurora-postgresql", MasterUsername=os.environ["USER"],
                      MasterUserPassword="correct-horse-9")
print([found["MasterUsername"] for found in rds.describe_db_clusters()["DBClusters"]])
"""
RECORD_FAILURE_CELL = """
from aurora_lab.common.home import Home, default_home
from aurora_lab.course.records.lesson_record import LessonRecord
LessonRecord(Home(default_home()), "05").record_failure("05.1", "no-database")
"""


def list_processes(hub: Hub, name: str) -> list[psutil.Process]:
    uid = hub.home(name).folder.stat().st_uid
    return [process for process in psutil.process_iter(["uids"]) if process.info["uids"].real == uid]


@pytest.fixture
def hub() -> Iterator[Hub]:
    """The hub of jupyterhub_config.py, on free ports."""
    with start_hub() as hub:
        yield hub


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_each_learner_gets_private_region_that_stops_with_hub(hub: Hub) -> None:
    password = (hub.folder / "password").read_text()
    with pytest.raises(urllib.error.HTTPError) as raised:
        sign_in(hub.url, "ana", "a-wrong-password")
    assert raised.value.code == 403
    raised.value.close()

    def begin(name: str) -> tuple[HubUser, str]:
        learner = sign_in(hub.url, name, password)
        learner.start_server()
        return learner, run_in_kernel(learner, CREATE_CLUSTER_CELL)

    with ThreadPoolExecutor() as pool:
        (ana, ana_output), (ben, ben_output) = pool.map(begin, ("Ana", "ben"))
    assert [each.label for each in read_class_status(hub.folder / "learners", "00")] == ["Ana", "ben"]
    assert (ana_output.strip(), ben_output.strip()) == ("['ana']", "['ben']")
    # The region must have been forked, which saves the class the wait for a new interpreter. If it had been started
    # as a new program, its process would be named `python`.
    assert "daemon" in [process.name() for process in list_processes(hub, "ben")]
    assert str(hub.home("ben").folder) in run_in_terminal(ben, "echo $AURORA_LAB_HOME; echo do''ne", "done")
    with pytest.raises(urllib.error.HTTPError) as raised:
        ben.call_api("api/contents", token=ana.token)
    assert raised.value.code == 403
    raised.value.close()
    hub.process.send_signal(signal.SIGINT)
    assert hub.process.wait(TIMEOUT_SECONDS) == 0
    assert list_processes(hub, "ana") + list_processes(hub, "ben") == []


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_console_shows_each_learner_only_their_own_region(hub: Hub) -> None:
    password = (hub.folder / "password").read_text()
    # The second name has to be escaped in the console's links.
    ana, zoe = (sign_in(hub.url, name, password) for name in ("ana", "zoë"))
    with ThreadPoolExecutor() as pool:
        list(pool.map(HubUser.start_server, (ana, zoe)))
    run_in_kernel(zoe, CREATE_CLUSTER_CELL.replace('os.environ["USER"]', '"zoe"'))
    console = "user/zo%C3%AB/aurora-lab/console"
    assert 'data-id="shop"' not in ana.fetch_page("user/ana/aurora-lab/console/")
    page = zoe.fetch_page(f"{console}/")
    assert 'data-id="shop"' in page
    assert f'href="/{console}/us-west-2/map"' in page

    # The hub doesn't accept the login cookie for a script's request, unless the handler's XSRF check passes.
    headers = {"Sec-Fetch-Mode": "cors", "Sec-Fetch-Site": "same-origin"}
    request = urllib.request.Request(f"{hub.url}/{console}/us-west-2/map/frame", headers=headers)
    with zoe.browser.open(request, timeout=TIMEOUT_SECONDS) as response:
        assert "cluster shop" in json.load(response)["svg"]
        assert "frame-ancestors 'self'" in response.headers["Content-Security-Policy"]
    side_map = console.replace("console", "map")
    assert "cluster shop" in zoe.fetch_page(side_map)
    last_activity = zoe.call_api("api/status")["last_activity"]
    zoe.call_api("aurora-lab/map?no_track_activity=1")
    assert zoe.call_api("api/status")["last_activity"] == last_activity
    for path in (f"{console}/", side_map):
        with pytest.raises(urllib.error.HTTPError) as raised:
            ana.fetch_page(path)
        assert raised.value.code == 403
        raised.value.close()


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_settings_plugins_and_packages_belong_to_one_learner(hub: Hub) -> None:
    ana, ben = (sign_in(hub.url, name, (hub.folder / "password").read_text()) for name in ("ana", "ben"))
    with ThreadPoolExecutor() as pool:
        list(pool.map(HubUser.start_server, (ana, ben)))
    folder = hub.folder / "learners" / "ana"
    theme = "lab/api/settings/@jupyterlab/apputils-extension:themes"
    ana.call_api(theme, {"raw": '{"theme": "JupyterLab Dark"}'}, method="PUT")
    assert ["Dark" in each.call_api(theme)["raw"].rpartition('"theme"')[2] for each in (ana, ben)] == [
        True,
        False,
    ]

    (folder / "aurora-lab" / "private.txt").write_text("mine")
    ana.call_api("api/contents/private.txt", method="DELETE")  # a trash would be in the fork server's folder
    assert ana.call_api("lab/api/plugins")["allLocked"]

    with serve_mirror() as mirror:
        mirror.add_wheel("anas")
        install = f"get_ipython().run_line_magic('pip', 'install --index-url {mirror.url}/simple anas')"
        run_in_kernel(ana, install)
    has_package = "import importlib.util; print(bool(importlib.util.find_spec('anas')))"
    assert [run_in_kernel(each, has_package).strip() for each in (ana, ben)] == ["True", "False"]

    # The fork server's folder is its HOME, which any path that was fixed on import would be in.
    forked = next(process for process in list_processes(hub, "ana") if process.name() == "daemon")
    assert sorted(path.name for path in Path(forked.environ()["HOME"]).iterdir()) == ["log", "socket"]


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_ten_concurrent_learners_start_and_only_teacher_sees_class_page(hub: Hub) -> None:
    password = (hub.folder / "password").read_text()
    learners = {}

    def begin(name: str) -> str:
        learner = learners[name] = sign_in(hub.url, name, password)
        learner.call_hub_api("server", {})
        # The hub's waiting page reads this stream to learn that the server is ready.
        return str(learner.call_hub_api("server/progress"))

    names = [f"learner{number}" for number in range(10)]
    with ThreadPoolExecutor(len(names)) as pool:
        for progress in pool.map(begin, names):
            assert '"ready": true' in progress.strip().splitlines()[-1]

    run_in_kernel(learners["learner3"], RECORD_FAILURE_CELL)
    teacher = sign_in(hub.url, "teacher", (hub.folder / "teacher-password").read_text())

    def read_status() -> dict | None:
        status = json.loads(teacher.fetch_page("services/class/now"))
        return status if len(status["learners"]) == len(names) and status["learners"][3]["tries"] else None

    status = eventually(read_status, "the failure is reported")
    assert [row["name"] for row in status["learners"]] == names
    attempts = status["learners"][3]["tries"]["05.1"]
    assert (attempts["passed"], attempts["failed"], attempts["mistake"]) == (False, 1, "no-database")
    assert "The class" in teacher.fetch_page("services/class/")
    with pytest.raises(urllib.error.HTTPError) as raised:
        sign_in(hub.url, "another", password).fetch_page("services/class/now")
    assert raised.value.code == 403
    raised.value.close()


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_failed_hub_start_leaves_no_process(tmp_path: Path) -> None:
    """The teacher's service times out after a second here, instead of the configured five minutes."""
    config = tmp_path / "config.py"
    config.write_text(
        f"load_subconfig({str(WORKSHOP / 'jupyterhub_config.py')!r})\n"
        "assert c.JupyterHub.services[0]['timeout'] == 300\n"
        "c.JupyterHub.services[0] |= {'timeout': 1, 'command': ['sleep', '600.5']}\n"
    )
    with pytest.raises(AssertionError, match="Cannot connect to class service"), start_hub(config):
        pass
    commands = [process.info["cmdline"] or [] for process in psutil.process_iter(["cmdline"])]
    assert not [command for command in commands if "600.5" in command]


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
def test_config_files_set_only_existing_jupyterhub_options(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WORKSHOP_FOLDER", str(tmp_path))
    # This file loads jupyterhub_config.py.
    config = PyFileConfigLoader(str(WORKSHOP / "docker_config.py")).load_config()
    modules = [importlib.import_module(f"jupyterhub.{name}") for name in ("app", "auth", "spawner")]
    modules += [
        importlib.import_module(name) for name in ("aurora_lab.workshop.authenticator", "dockerspawner")
    ]
    values = yaml.safe_load((WORKSHOP / "values.yaml").read_text())["hub"]["config"]
    # KubeSpawner is installed only in the Helm chart's image, so its options can't be checked here.
    del values["KubeSpawner"]
    for name, options in [*config.items(), *values.items()]:
        (traits, *_) = [
            getattr(module, name).class_traits(config=True) for module in modules if hasattr(module, name)
        ]
        assert set(options) <= set(traits), name
    assert config.JupyterHub.authenticator_class.endswith(".ClassAuthenticator")
    (service,) = config.JupyterHub.services
    assert (service["url"], service["environment"]["CLASS_LISTEN_ADDRESS"]) == (
        "http://127.0.0.1:10101",
        "0.0.0.0",
    )
    assert config.DockerSpawner.environment == {"AURORA_LAB_CLASS_URL": "http://hub:10101/services/class/"}
    assert config.JupyterHub.spawner_class == "docker"


@pytest.mark.extended
def test_helm_values_start_the_class_service_and_open_only_its_port(monkeypatch: pytest.MonkeyPatch) -> None:
    values = yaml.safe_load((WORKSHOP / "values.yaml").read_text())
    hub, learner = values["hub"], values["singleuser"]
    config = Config(hub["config"])
    config.JupyterHub.services = [{"name": "jupyterhub-idle-culler"}]
    monkeypatch.setenv(*hub["extraEnv"], "fd00::7")
    exec(hub["extraConfig"]["class"], {"c": config, "os": os})  # as the chart does
    assert config.JupyterHub.authenticator_class.endswith(".ClassAuthenticator")
    assert config.Authenticator.allow_all
    assert config.JupyterHub.template_vars["has_class_password"]
    assert [service.get("url") for service in config.JupyterHub.services] == ["http://[fd00::7]:10101", None]
    assert learner["extraEnv"] == {"AURORA_LAB_CLASS_URL": "http://hub:10101/services/class/"}
    assert [port["targetPort"] for port in hub["service"]["extraPorts"]] == [10101]
    for part, direction in ((hub, "ingress"), (learner, "egress"), (values["proxy"]["chp"], "egress")):
        assert list(part["networkPolicy"]) == [direction]
        assert [rule["ports"] for rule in part["networkPolicy"][direction]] == [[{"port": 10101}]]
    assert config.KubeSpawner.http_timeout == learner["startTimeout"]
    assert config.KubeSpawner.delete_grace_period >= 30


def test_progress_class_option_lists_solved_exercises_per_learner(run_cli: RunCli, tmp_path: Path) -> None:
    assert "There is no learner's region" in run_cli("progress", "--class", str(tmp_path)).stderr
    for name in ("ana", "ben"):
        (tmp_path / name / "region").mkdir(parents=True)
    progress = ProgressLog(Home(tmp_path / "ana" / "region"))
    for exercise in ("05.2", "01.1"):
        progress.record_pass(exercise)
    rows = [line.split() for line in run_cli("progress", "--class", str(tmp_path)).stdout.splitlines()]
    assert rows[1][:3] == ["ana", "2", "01.1"]
    assert rows[2] == ["ben", "0"]


def test_compose_dockerfile_and_helm_values_are_consistent(run_cli: RunCli) -> None:
    compose = yaml.safe_load((WORKSHOP / "compose.yml").read_text())
    hub = compose["services"]["hub"]
    build = hub["build"]
    context = (WORKSHOP / build["context"]).resolve()
    assert context == ROOT
    image = (context / build["dockerfile"]).read_text()
    copied = re.findall(r"^COPY (.+) /tmp/source\S*$", image, re.MULTILINE)
    assert {"aurora_lab", "lessons", "checks", "docs/learners/glossary.md"} <= set(copied)
    assert all((ROOT / name).exists() for names in copied for name in names.split())
    config = (WORKSHOP / Path(hub["command"][-1]).name).read_text()
    learners = compose["services"]["learner-image"]
    for value in (learners["image"], compose["networks"]["learners"]["name"], "jupyterhub_config.py"):
        assert f'"{value}"' in config
    assert set(hub["networks"]) <= set(compose["networks"])
    values = yaml.safe_load((WORKSHOP / "values.yaml").read_text())["singleuser"]
    _, course, hub_stage, default = re.split(r"(?m)^FROM ", image)
    assert (hub_stage.split()[:3], default) == (["course", "AS", build["target"]], "course\n")
    assert ("COPY solutions" in hub_stage, "COPY solutions" in course) == (True, False)
    assert "target" not in learners["build"]
    homes = set(re.findall(r"^WORKDIR (\S+)$", course, re.MULTILINE))
    assert homes == {values["storage"]["homeMountPath"]}
    assert f'"{homes.pop()}"' in config
    started = re.findall(r'^CMD \["aurora-lab", "(\w+)", "(--\w+)"', image, re.MULTILINE)
    ((command, option),) = started
    assert values["cmd"] == ["aurora-lab", command]
    assert option in run_cli(command, "--help").stdout


OWN_COURSE_CELL = """
import os
from aurora_lab import lab
from aurora_lab.course.places import find_builtin_course, find_places
print("lessons", *sorted(name[:2] for name in os.listdir() if name.endswith(".ipynb")))
print("solutions", [*find_places().solutions.glob("*"), *find_builtin_course().solutions.glob("*")])
for exercise in ("05.1", "90.1"):
    lab.hint(exercise)
print("hints were found")
"""


@pytest.mark.slow
@pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}")
@pytest.mark.root
def test_learner_gets_a_trainers_course_without_anybodys_solutions() -> None:
    with workshop_folder() as folder, workshop_folder() as course:
        write_own_course(course)
        settings = {"WORKSHOP_FOLDER": str(folder), "AURORA_LAB_COURSE": str(course)}
        with run_hub(folder, env=learner_environment(folder) | settings) as hub:
            ana = sign_in(hub.url, "ana", (folder / "password").read_text())
            ana.start_server()
            output = run_in_kernel(ana, OWN_COURSE_CELL)
    assert {"lessons 00 01 03 05 08 90", "solutions []", "hints were found"} <= set(output.splitlines())
