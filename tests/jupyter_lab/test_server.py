"""Tests the JupyterLab that `aurora-lab open` starts, with its kernels and terminals."""

import json
import os
import pwd
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from aurora_lab.common.home import DUMMY_KEY, Home
from aurora_lab.course.places import CourseError
from aurora_lab.jupyter import server, terminal
from aurora_lab.jupyter.server import (
    JupyterSession,
    reserve_port,
    standalone_server_arguments,
)
from support import marks
from support.aws_cli import write_fake_aws_cli
from support.commands import run_command
from support.course.jupyterlab import (
    TIMEOUT_SECONDS,
    JupyterLab,
    learner_environment,
    run_in_kernel,
    run_in_terminal,
    start_jupyterlab,
)
from support.fakes.lab_api import StubLabApi, serve_stub_lab_api
from support.fakes.script import patch_imports
from support.other_user import create_accessible_python, skip_unless_world_accessible

pytestmark = [pytest.mark.extended, marks.isolated_cli, pytest.mark.user]


@pytest.fixture(scope="module")
def lab() -> Iterator[JupyterLab]:
    """One JupyterLab on a stub region, shared by this module's tests."""
    folder = Path(tempfile.mkdtemp(prefix="aurora-lab-test-"))
    lessons = folder / "course" / "lessons"
    lessons.mkdir(parents=True)
    (folder / "course" / "checks").mkdir()
    (folder / "course" / "course.toml").write_text(
        'title = "One"\n[paths.day]\ntitle = "A day"\noutcome = "use psql"\nlessons = ["05"]\n'
    )
    cell = {"cell_type": "markdown", "id": "title", "metadata": {}, "source": "# Hands on"}
    notebook = {"cells": [cell], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}
    (lessons / "05_hands_on_psql.ipynb").write_text(json.dumps(notebook))
    environ = {
        **learner_environment(folder),
        "AURORA_LAB_HOME": str(folder / "home"),
        "AURORA_LAB_COURSE": str(folder / "course"),
        "AURORA_LAB_WORKSPACE": str(folder / "work"),
        "ALL_PROXY": "socks4://127.0.0.1:1",  # JupyterLab's extension manager can't be imported with it
    }
    with serve_stub_lab_api(Home(folder / "home")), start_jupyterlab(folder, environ) as server:
        yield server
    shutil.rmtree(folder)


def test_printed_url_opens_home_page(lab: JupyterLab) -> None:
    assert urlsplit(lab.url).path == "/lab/tree/Home.md"
    assert "JupyterLab" in lab.call_api("lab/tree/05_hands_on_psql.ipynb")
    names = {item["name"] for item in lab.call_api("api/contents")["content"]}
    assert names == {"05_hands_on_psql.ipynb", "Home.md", "README.md", "Glossary.md", "pictures"}


def test_choosing_path_needs_token_and_known_id(lab: JupyterLab) -> None:
    for body, token, status in (
        ({"id": "day"}, "", "403"),
        ({"id": "weekend"}, None, "400"),
        ({"id": []}, None, "400"),
    ):
        with pytest.raises(urllib.error.HTTPError, match=status) as refused:
            lab.call_api("aurora-lab/learning-path", body, token)
        refused.value.close()
    lab.call_api("aurora-lab/learning-path", {"id": "day"})
    assert "## Your path: A day" in lab.call_api("api/contents/Home.md")["content"]


def test_missing_or_wrong_token_gets_403(lab: JupyterLab) -> None:
    for token in ("", "not-this-one"):
        with pytest.raises(urllib.error.HTTPError) as raised:
            lab.call_api("api/kernels", token=token)
        assert raised.value.code == 403
        raised.value.close()


def test_kernel_environment_points_at_region_without_user_secrets(lab: JupyterLab) -> None:
    code = (
        "import json, os, shutil, sys; print(json.dumps({'environ': dict(os.environ), 'python': sys.prefix,"
        "'cwd': os.getcwd(), **{name: shutil.which(name) for name in ('aws', 'psql', 'aurora-lab')}}))"
    )
    kernel = json.loads(run_in_kernel(lab, code))
    environ = kernel["environ"]
    assert environ["AWS_ACCESS_KEY_ID"] == DUMMY_KEY
    assert environ["AWS_ENDPOINT_URL"].startswith("http://127.0.0.1:")
    assert (environ["PGHOSTADDR"], environ["PGPORT"]) == ("127.0.0.1", "5499")
    assert not {"AWS_PROFILE", "PGSERVICE", "JUPYTER_TOKEN"} & set(environ)
    assert "a-real-secret" not in str(environ)
    assert kernel["python"] == sys.prefix
    assert Path(kernel["cwd"]) == Path(environ["AURORA_LAB_WORKSPACE"]).resolve()
    # If this machine has AWS CLI version 2, its launcher is in the home's programs folder.
    expected = (Path(kernel["aurora-lab"]).parent, Path(environ["AURORA_LAB_HOME"]) / "programs")
    assert Path(kernel["aws"]).parent in expected
    assert kernel["psql"]


def test_shell_commands_in_cell_find_psql_aws_and_region(lab: JupyterLab) -> None:
    output = run_in_kernel(lab, "!psql --version\n!aws --version\n!echo $PGHOSTADDR")
    assert "psql (PostgreSQL)" in output
    assert "aws-cli/" in output
    assert "127.0.0.1" in output


def test_terminal_has_lab_programs_and_region_variables(lab: JupyterLab) -> None:
    command = 'echo "$(command -v aws psql aurora-lab | wc -l) $PGHOSTADDR <$AWS_PROFILE> d""one"'
    assert "3 127.0.0.1 <> done" in run_in_terminal(lab, command, "done\r\n")


def test_news_update_checks_and_extension_installs_are_disabled(lab: JupyterLab) -> None:
    assert lab.call_api("lab/api/news")["news"] == []
    assert lab.call_api("lab/api/update")["notification"] is None
    page = lab.call_api("lab/tree/05_hands_on_psql.ipynb")
    config = json.loads(
        page.split('id="jupyter-config-data" type="application/json">')[1].split("</script>")[0]
    )
    assert config["news"] == {"disabled": True}
    assert config["extensionManager"]["name"] == "read-only"
    assert not config["extensionManager"]["can_install"]
    assert {"@jupyter/nbgrader", "@jupyterlab/extensionmanager-extension"} <= set(
        config["disabledExtensions"]
    )
    setting = lab.call_api("lab/api/settings/@jupyterlab/apputils-extension:notification")
    assert setting["schema"]["properties"]["fetchNews"]["default"] == "false"
    assert setting["schema"]["properties"]["checkForUpdates"]["default"] is False


def test_only_files_with_a_digest_in_their_address_are_cached(lab: JupyterLab) -> None:
    page = lab.call_api("lab")
    script = re.search(r'"load": "(static/[0-9a-f]{16}/page_plugins.js)"', page)
    assert script
    assert "aurora-lab:points" in lab.call_api(f"lab/extensions/aurora-lab/{script[1]}")
    request = urllib.request.Request(
        f"{lab.root}/custom/custom.css", headers={"Authorization": f"token {lab.token}"}
    )
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:
        assert response.headers["Cache-Control"] == "no-cache"


def test_server_that_started_before_an_update_is_recognized(
    lab: JupyterLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    session = JupyterSession(tmp_path, tmp_path)
    (tmp_path / "token").write_text(lab.token)
    assert session.runs_this_release(lab.root)
    assert not session.runs_this_release(f"{lab.root}/no-such-route")
    patch_imports(monkeypatch, server, release_version=lambda: "0.1.0+newer")
    assert not session.runs_this_release(lab.root)


def test_autosave_runs_every_30_seconds(lab: JupyterLab) -> None:
    setting = lab.call_api("lab/api/settings/@jupyterlab/docmanager-extension:plugin")
    assert setting["schema"]["properties"]["autosave"]["default"] is True
    assert setting["schema"]["properties"]["autosaveInterval"]["default"] == 30


def test_second_open_reuses_server_and_ctrl_c_stops_it_cleanly(tmp_path: Path, region: StubLabApi) -> None:
    environ = learner_environment(tmp_path)
    with start_jupyterlab(tmp_path, environ) as first:
        again = run_command(
            [sys.executable, "-m", "aurora_lab.cli", "--no-browser", "07"],
            env=environ,
            timeout=TIMEOUT_SECONDS,
            check=True,
        )
        assert "JupyterLab is already running" in again.stderr
        assert "updated" not in again.stderr
        assert again.stdout.strip() == first.url.replace("Home.md", "07_auto_scaling.ipynb")
        output = first.shut_down()
        assert first.process.returncode == 0
    assert output.splitlines()[-1] == (
        "JupyterLab has stopped. The region keeps running; stop it with `aurora-lab stop`."
    )
    assert "Traceback" not in output
    assert region.calls == []


@pytest.mark.slow
@pytest.mark.root
def test_jupyterlab_runs_as_user_without_home_folder(
    region: StubLabApi, home: Home, tmp_path: Path, monkeypatch
) -> None:
    nobody = pwd.getpwnam("nobody").pw_uid
    skip_unless_world_accessible(Path(sys.executable).resolve())
    with tempfile.TemporaryDirectory(prefix="aurora-lab-test-") as folder:
        user_home = Path(folder)
        shutil.copytree(home.folder, user_home / "home")
        shutil.copytree(tmp_path / "course", user_home / "course")
        for path in (user_home, *user_home.rglob("*")):
            os.chown(path, nobody, nobody)
        environ = {
            **learner_environment(user_home),
            "AURORA_LAB_HOME": str(user_home / "home"),
            "AURORA_LAB_COURSE": str(user_home / "course"),
            "AURORA_LAB_WORKSPACE": str(user_home / "work"),
        }
        monkeypatch.setattr(sys, "executable", create_accessible_python(user_home / "venv"))
        with start_jupyterlab(user_home, environ, user=nobody) as lab:
            assert run_in_kernel(lab, "import os; print(os.getuid())").strip() == str(nobody)
    assert region.calls == []


def test_allow_root_is_set_only_for_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    session = JupyterSession(tmp_path / "jupyter", tmp_path)
    session.write_config()
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    assert "--ServerApp.allow_root=False" in standalone_server_arguments(session, None, 8888)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert "--ServerApp.allow_root=True" in standalone_server_arguments(session, None, 8888)


def test_reserve_port_gives_distinct_ports_and_rejects_taken_one() -> None:
    with reserve_port(None) as first, reserve_port(None) as second, socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        assert first != second
        with pytest.raises(CourseError, match="is taken"), reserve_port(taken.getsockname()[1]):
            pass
        with reserve_port(first) as port:
            assert port == first


def test_token_is_reused_and_readable_only_by_owner(tmp_path: Path) -> None:
    session = JupyterSession(tmp_path / "jupyter", tmp_path)
    session.write_config()
    token = session.get_or_create_token()
    assert session.get_or_create_token() == token
    assert len(token) == 48
    assert (session.folder / "token").stat().st_mode & 0o077 == 0
    assert session.folder.stat().st_mode & 0o077 == 0


def test_write_config_removes_runtime_files_of_dead_servers(tmp_path: Path) -> None:
    session = JupyterSession(tmp_path / "jupyter", tmp_path)
    session.runtime_dir.mkdir(parents=True)
    with subprocess.Popen([sys.executable, "-c", ""]) as killed:
        killed.wait()
    expected, kernel = f"jpserver-{os.getpid()}.json", "kernel-0123.json"
    for name in (expected, f"jpserver-{killed.pid}.json", f"jpserver-{killed.pid}-open.html", kernel):
        (session.runtime_dir / name).touch()
    session.write_config()
    assert {path.name for path in session.runtime_dir.iterdir()} == {expected, kernel}
    (session.runtime_dir / expected).unlink()
    session.write_config()
    assert list(session.runtime_dir.iterdir()) == []


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_terminal_loads_user_rc_file_then_activates_region(
    shell: str, tmp_path: Path, home: Home, region: StubLabApi
) -> None:
    program = shutil.which(shell)
    if program is None:
        pytest.skip(f"{shell} is not installed here")
    # Startup files that replace PATH and select another AWS profile.
    user_home = tmp_path / "own"
    write_fake_aws_cli(user_home, "2.99.0")
    posix = f"PATH={user_home}:/usr/bin:/bin; export AWS_PROFILE=work OWN_SETTING=kept\n"
    fish = f"set -gx PATH {user_home} /usr/bin /bin; set -gx AWS_PROFILE work; set -gx OWN_SETTING kept\n"
    for name, text in ((".bashrc", posix), (".zshrc", posix), (".config/fish/config.fish", fish)):
        (user_home / name).parent.mkdir(parents=True, exist_ok=True)
        (user_home / name).write_text(text)
    terminal.write_startup_files(tmp_path)
    environ = {
        "PATH": os.environ["PATH"],
        "HOME": str(user_home),
        "SHELL": program,
        "TERM": "dumb",
        "AURORA_LAB_HOME": str(home.folder),
    }
    script = 'echo "$OWN_SETTING $AWS_ENDPOINT_URL <$AWS_PROFILE>"; command -v aws; command -v psql; exit\n'
    result = run_command(
        terminal.terminal_command(tmp_path, environ),
        env=environ,
        input=script,
        cwd=tmp_path,
        timeout=TIMEOUT_SECONDS,
    )
    assert f"kept {region.url} <>" in result.stdout, result.stderr
    assert f"{home.programs_folder}/aws" in result.stdout, "which runs the shell's own"
    assert "/psql" in result.stdout
    assert terminal.GRADING_NOTICE in result.stdout.splitlines()


def test_token_is_not_sent_through_the_users_http_proxy(region, tmp_path, monkeypatch):
    """The stub is its own proxy, and would refuse a whole URL in place of a path."""
    monkeypatch.setenv("http_proxy", region.url)
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    assert JupyterSession(tmp_path, tmp_path).call_api(region.url, "_lab/clock") == {"scale": 10}
