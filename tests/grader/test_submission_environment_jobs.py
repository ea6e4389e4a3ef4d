"""Tests the files, variables and addresses that a submission's kernel gets, with a sandbox that starts nothing."""

import json
import os
import shutil
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.common.home import Home, RegionInfo, derive_undo_key
from aurora_lab.course.checking.checker import grading_info_path
from aurora_lab.course.exercises import Exercise, Lesson, Passed, Prediction
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.client.aws_server import LAB_CONFIG
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import default_version
from aurora_lab.grader import submission_environment as module
from aurora_lab.grader.fresh_region import FreshRegion
from aurora_lab.grader.sandbox.base import ResourceLimits
from aurora_lab.grader.submission_environment import SubmissionEnvironment
from aurora_lab.testing import mysql_by_address
from support.fakes.script import patch_everywhere, patch_imports
from support.temp_folders import temporary_server_folder

INFO = RegionInfo(4711, 4000, "127.0.0.2", 5432, "secret-token", "us-west-2", "embedded", "fault-key")
PREDICTION = Prediction("ab", "b", "Secret reason.")
LESSON = Lesson("93", {"93.1": Exercise("93.1", "Count", 1, Passed, ["Secret hint."], {}, (), PREDICTION)})
LIMITS = ResourceLimits(files=50)


class FakeSandbox:
    """Also the process that it starts."""

    level = "limits"
    has_private_network = needs_known_ports = False
    ports = ()

    def __init__(self) -> None:
        self.owned: set[Path] = set()
        self.chown_to_user = self.owned.add
        self.bridges: list[SimpleNamespace] = []
        self.is_running = False

    def start(self, job) -> FakeSandbox:
        self.job, self.is_running = job, True
        return self

    def terminate(self) -> None:
        self.is_running = False

    def open_bridge(self, path, backends, endpoints) -> SimpleNamespace:
        self.bridges.append(
            SimpleNamespace(path=path, backends=backends, endpoints=endpoints, close=self.bridges.pop)
        )
        return self.bridges[-1]


@pytest.fixture
def sandbox(monkeypatch) -> FakeSandbox:
    sandbox = FakeSandbox()
    patch_imports(monkeypatch, module, NetworkBridge=sandbox.open_bridge)
    patch_imports(monkeypatch, module, GradingKernel=lambda *arguments: arguments)
    patch_everywhere(monkeypatch, launchers, find_aws_cli=lambda _environment: None)
    return sandbox


@pytest.fixture
def region():
    with temporary_server_folder() as folder:
        home = Home(folder / "home")
        home.certificates.mkdir(parents=True)
        home.ca_file.write_text("the certificate")
        yield FreshRegion(home, INFO, folder / "work", folder)


def test_submissions_home_has_no_token_no_hint_and_no_right_prediction(region, sandbox):
    environment = SubmissionEnvironment(region, sandbox, LESSON)
    home, shared = environment.home, environment.shared_folder
    assert home.info() == replace(INFO, token="", pid=1)
    assert home.ca_file.read_text() == "the certificate"
    (exercise,) = json.loads(grading_info_path(home).read_text())["exercises"]
    assert [exercise[name] for name in ("id", "hints", "right", "why")] == ["93.1", 0, "", ""]
    texts = [path.read_text() for path in shared.rglob("*") if path.is_file()]
    assert [text for text in texts if "secret" in text.lower()] == [LAB_CONFIG]  # It has the dummy key.
    assert (sandbox.owned, shared.stat().st_mode & 0o777) == ({shared, *shared.rglob("*")}, 0o700)


def test_tmp_is_redirected_only_where_the_sandbox_has_none(region, sandbox):
    source = "open('/tmp/a'); !ls /tmp /var/tmp ~/tmp {x}/tmp /tmpl >/tmp/b"
    sandbox.level = "landlock"
    environment = SubmissionEnvironment(region, sandbox, LESSON)
    environment.start_kernel()[0].terminate()
    own = sandbox.job.environment["TMPDIR"]
    assert (Path(own).is_dir(), Path(own).parent) == (True, environment.shared_folder)
    assert (
        environment.redirect_tmp(source)
        == f"open('{own}/a'); !ls {own} /var/tmp ~/tmp {{x}}/tmp /tmpl >{own}/b"
    )
    shutil.rmtree(environment.shared_folder)
    sandbox.has_private_network = True
    assert SubmissionEnvironment(region, sandbox, LESSON).redirect_tmp(source) == source


def test_kernel_gets_the_region_and_the_time_zone_but_nothing_else_of_the_grader(
    region, sandbox, monkeypatch
):
    patch_imports(monkeypatch, module, os, environ={"TZ": "LAB-3", "TOKEN": "secret"})
    with closing(SubmissionEnvironment(region, sandbox, LESSON, LIMITS)) as environment:
        process, connection = environment.start_kernel()
        job, folder, shared = sandbox.job, Path(connection["ip"]).parent, environment.shared_folder
        assert (job.private.parent, job.private.is_dir()) == (region.folder, True)
    expected = {
        "TZ": "LAB-3",
        "TOKEN": None,
        "HOME": str(shared / "user"),
        "USER": "learner",
        "LOGNAME": "learner",
    }
    expected |= {
        "IPYTHONDIR": str(shared / "ipython"),
        "PYTHONDONTWRITEBYTECODE": "1",
        "JPY_SESSION_NAME": None,
    }
    expected |= {
        "AURORA_LAB_HOME": str(shared / "home"),
        "AWS_ENDPOINT_URL": INFO.url,
        MAP_MODE_ENV_VAR: "still",
    }
    assert {name: job.environment.get(name) for name in expected} == expected
    path = job.environment["PATH"].split(os.pathsep)
    assert (path[0], "/usr/bin" in path, Path(job.environment["AWS_CONFIG_FILE"]).exists()) == (
        str(folder / "bin"),
        True,
        True,
    )
    assert job.command[-2:] == [str(folder / "connection.json"), str(folder / "aws")]
    assert (job.folder, job.writable, job.visible) == (shared / "user" / "aurora-lab", (shared, folder), [])
    assert (job.limits, job.bridge, job.private.exists()) == (LIMITS, None, False)
    assert ({folder, folder / "connection.json"} <= sandbox.owned, folder.stat().st_mode & 0o777) == (
        True,
        0o700,
    )
    process.terminate()
    assert (sandbox.is_running, folder.exists()) == (False, False)


def test_proof_gets_its_notebook_and_the_key_for_undoing_cells(region, sandbox):
    environment = SubmissionEnvironment(region, sandbox, LESSON)
    environment.enable_undo("the notebook")
    environment.start_kernel()[0].terminate()
    notebook = Path(sandbox.job.environment["JPY_SESSION_NAME"])
    assert (notebook.read_text(), notebook.suffix, notebook in sandbox.owned) == (
        "the notebook",
        ".ipynb",
        True,
    )
    assert environment.home.info() == replace(INFO, token="", pid=1, fault_key=derive_undo_key(INFO.token))


@pytest.mark.parametrize(("count", "kept"), [(5, 5), (51, 0)])
def test_next_kernel_keeps_the_files_unless_they_exceed_the_limit(region, sandbox, count, kept):
    environment = SubmissionEnvironment(region, sandbox, LESSON, LIMITS)
    first, _ = environment.start_kernel()
    for number in range(count):
        (environment.work_folder / str(number)).touch()
    second, _ = environment.start_kernel()
    first.terminate()
    assert sandbox.job.writable[1].is_dir()
    second.terminate()
    assert (len(list(environment.work_folder.iterdir())), environment.home.ca_file.exists()) == (kept, True)


def test_kernels_sockets_move_to_a_short_path_if_the_regions_is_too_long(region, sandbox):
    deep = region.folder / ("d" * 100)
    deep.mkdir()
    process, connection = SubmissionEnvironment(replace(region, folder=deep), sandbox, LESSON).start_kernel()
    process.terminate()
    assert (Path(connection["ip"]).parents[1], len(connection["ip"]) <= 100) == (Path("/tmp"), True)


def test_private_network_reaches_only_the_regions_current_addresses(region, sandbox, monkeypatch):
    sandbox.has_private_network = True
    process, _ = SubmissionEnvironment(region, sandbox, LESSON).start_kernel()
    (bridge,) = sandbox.bridges
    assert bridge.backends == sandbox.job.listen_addresses == [("127.0.0.1", 4000), ("127.0.0.2", 5432)]
    assert (bridge.path, bridge.path.parent) == (sandbox.job.bridge, sandbox.job.writable[1])
    process.terminate()
    assert sandbox.bridges == []

    def stopped(_home):
        raise RegionError("It has stopped.")

    patch_imports(
        monkeypatch, module, endpoint_socket_addresses={region.home: {"shop": ("127.0.0.9", 3306)}}.get
    )
    assert bridge.endpoints() == [("127.0.0.2", 5432), ("127.0.0.9", 3306)]
    patch_imports(monkeypatch, module, endpoint_socket_addresses=stopped)
    assert bridge.endpoints() == []


@pytest.fixture
def mysql(monkeypatch) -> list[tuple[Path, Path]]:
    """The launchers that were installed for MySQL's programs."""
    launchers = []
    binaries = {default_version(): SimpleNamespace(path=Path("/cache/mysql/bin").joinpath)}
    patch_imports(monkeypatch, module, ensure_mysql_binaries=binaries.get)
    patch_everywhere(monkeypatch, mysql_by_address, install_launcher=lambda *paths: launchers.append(paths))
    return launchers


def test_lesson_gets_mysql_and_the_pinned_terraform_with_their_folders(region, sandbox, mysql, monkeypatch):
    terraform = SimpleNamespace(
        program=Path("/cache/tofu/tofu"),
        mirror=Path("/usr/share/providers"),
        environment=lambda folder, variables: variables | {"TERRAFORM_IN": str(folder)},
    )
    patch_imports(monkeypatch, module, ensure_terraform=lambda use_own: use_own is False and terraform)
    lesson = replace(LESSON, needs_mysql=True, needs_terraform=True)
    SubmissionEnvironment(region, sandbox, lesson).start_kernel()[0].terminate()
    job, programs = sandbox.job, sandbox.job.writable[1] / "bin"
    assert job.visible == [Path("/cache/mysql"), Path("/cache/tofu"), Path("/usr/share/providers")]
    assert job.listen_addresses == [("127.0.0.1", 4000), ("0.0.0.0", 5432), ("0.0.0.0", 3306)]
    assert (programs, Path("/cache/mysql/bin/mysql")) in mysql
    assert (job.environment["TERRAFORM_IN"], job.environment["USER"]) == (str(programs), "learner")


@pytest.mark.usefixtures("mysql")
def test_taken_mysql_port_is_an_error_only_where_ports_are_listed_in_advance(region, sandbox, monkeypatch):
    patch_imports(monkeypatch, module, is_port_free=lambda *address: address != ("127.0.0.2", 3306))
    lesson = replace(LESSON, needs_mysql=True)
    sandbox.needs_known_ports = True
    with pytest.raises(RuntimeUnavailableError, match=r"Lesson 93 needs port 3306 of 127\.0\.0\.2"):
        SubmissionEnvironment(region, sandbox, lesson)
    sandbox.needs_known_ports = False
    assert SubmissionEnvironment(region, sandbox, lesson).work_folder.is_dir()


@pytest.mark.parametrize(
    ("record", "evidence"),
    [
        ('{"93.1": {"evidence": {"a": 1}}}', {"a": 1}),
        ('{"93.1": {"evidence": [1]}}', {}),
        ('{"93.2": {}}', {}),
        ("[]", {}),
        ("{", {}),
        ("[" * 100_000, {}),
    ],
    ids=["valid", "list", "other exercise", "no object", "truncated", "nested"],
)
def test_damaged_record_is_no_evidence(region, sandbox, record, evidence):
    environment = SubmissionEnvironment(region, sandbox, LESSON)
    (environment.home.folder / "course").mkdir(exist_ok=True)
    (environment.home.folder / "course" / "lesson-93.json").write_text(record)
    assert environment.read_evidence("93.1") == evidence
