"""Tests the sign-in that docker/workshop/jupyterhub_config.py configures, without starting a hub."""

import asyncio
import os
import re
import shutil
import sys
import time
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from tornado.web import HTTPError, create_signed_value
from traitlets.config.loader import PyFileConfigLoader
from traitlets.utils.importstring import import_item

from aurora_lab.workshop import authenticator
from support import ROOT
from support.commands import run_command
from support.course.jupyterhub import WORKSHOP
from support.environment import environment_without
from support.fakes.script import patch_imports

pytestmark = pytest.mark.usefixtures("workshop_environment")


class Browser:
    """Stands in for the hub's login handler, and keeps its cookies."""

    def __init__(self, hub):
        self.hub = hub
        self.settings = {"login_url": "/hub/login", "cookie_secret": os.urandom(32)}
        self.request = SimpleNamespace(headers={}, protocol="http")
        self.cookies = {}
        self.cookie_options = {}
        self.find_user = hub.users.get
        self.get_cookie = self.cookies.get

    def set_cookie(self, name, value, **options):
        self.cookies[name] = value
        self.cookie_options = options

    def get_argument(self, _name, _default):
        return self.typed_name

    async def submit(self, name, password=None):
        from aurora_lab.workshop.authenticator import (  # slow to import
            WRONG_PASSWORD,
            WRONG_TEACHERS_PASSWORD,
        )

        self.typed_name = name
        form = {"username": name, "password": password or (self.hub.folder / "password").read_text()}
        try:
            user = await self.hub.authenticator.get_authenticated_user(self, form)
        except HTTPError as error:
            if error.log_message in (WRONG_PASSWORD, WRONG_TEACHERS_PASSWORD):
                return None
            raise
        return user["name"], user["admin"]

    def sign_in(self, name, password=None):
        return asyncio.run(self.submit(name, password))


@pytest.fixture
def load_config():
    return lambda folder=WORKSHOP: PyFileConfigLoader(str(folder / "jupyterhub_config.py")).load_config()


@pytest.fixture
def hub(tmp_path, load_config):
    config = load_config()
    authenticator = import_item(config.JupyterHub.authenticator_class)(config=config)
    return SimpleNamespace(folder=tmp_path, authenticator=authenticator, users={})


def create_code(hub, name):
    from aurora_lab.workshop.store import ClassStore

    return ClassStore(hub.folder, []).create_sign_in_code(name)


def test_configuration_admits_learners_and_the_teacher_with_their_own_passwords(hub):
    teachers = (hub.folder / "teacher-password").read_text()
    assert Browser(hub).sign_in("Anna") == ("anna", False)
    assert Browser(hub).sign_in("teacher", teachers) == ("teacher", True)
    for name in ("teacher", "Teacher", "TEACHER"):
        assert (Browser(hub).sign_in(name), Browser(hub).sign_in(name, teachers)) == (None, ("teacher", True))
    for name, password in (("ben", "wrong"), ("ben", "pässwört"), ("ben", teachers)):
        assert Browser(hub).sign_in(name, password) is None
    assert Browser(hub).sign_in("ben") == ("ben", False), "a failed sign-in takes no name"


@pytest.mark.extended
def test_name_belongs_to_the_browser_that_took_it(hub):
    first, second = Browser(hub), Browser(hub)
    first.sign_in("Anna")
    second.sign_in("Ben")
    with pytest.raises(HTTPError, match="taken"):
        second.sign_in("anna")
    assert (first.sign_in("ANNA"), first.sign_in("anna", "wrong")) == (("anna", False), None)
    assert (hub.folder / "reports" / "anna" / "name.txt").read_text() == "Anna"


@pytest.mark.extended
def test_only_one_of_simultaneous_sign_ins_gets_the_name(hub):
    async def race():
        return await asyncio.gather(*(Browser(hub).submit("anna") for _ in range(3)), return_exceptions=True)

    assert sorted(type(result).__name__ for result in asyncio.run(race())) == [
        "HTTPError",
        "HTTPError",
        "tuple",
    ]


@pytest.mark.extended
def test_code_admits_one_new_browser_to_one_account_for_an_hour(hub):
    for name in ("anna", "ben"):
        Browser(hub).sign_in(name)
    code, laptop = create_code(hub, "anna"), Browser(hub)
    assert laptop.sign_in("ben", code) is None
    assert laptop.sign_in("Anna", f" {code.upper()}") == laptop.sign_in("Anna") == ("anna", False)
    assert Browser(hub).sign_in("anna", code) is None
    assert Browser(hub).sign_in("teacher", create_code(hub, "teacher")) is None
    code = create_code(hub, "ben")
    os.utime(hub.folder / "reports" / "ben" / "sign-in-code", (time.time() - 3601,) * 2)
    assert Browser(hub).sign_in("ben", code) is None


@pytest.mark.extended
def test_used_account_without_a_folder_needs_a_code_but_an_unused_one_does_not(hub):
    hub.users["_old"] = SimpleNamespace(last_activity=datetime.now(UTC))
    hub.users["listed"] = SimpleNamespace(last_activity=None)
    with pytest.raises(HTTPError, match="taken"):
        Browser(hub).sign_in("_old")
    assert Browser(hub).sign_in("_old", create_code(hub, "_old")) == ("_old", False)
    assert Browser(hub).sign_in("listed") == ("listed", False)


@pytest.mark.extended
@pytest.mark.parametrize(
    "name", ["", "..", "../x", "a/b", "a\\b", ".hidden", "a\0b", "a\u200b", "x" * 61, "я" * 61]
)
def test_unusable_name_is_refused_and_leaves_nothing(hub, name):
    with pytest.raises(HTTPError, match="Choose a name"):
        Browser(hub).sign_in(name)
    assert not (hub.folder / "reports").exists()


@pytest.mark.extended
@pytest.mark.parametrize("name", ["Александра Константиновна Иванова", "𠮷" * 60])
def test_name_is_measured_in_characters(hub, name):
    assert Browser(hub).sign_in(name) == (name.lower(), False)


@pytest.fixture
def waits(monkeypatch):
    """The seconds that each attempt was to wait. They don't pass, as for a guesser who sends all at once."""
    seconds = []

    async def record(delay):
        seconds.append(round(delay))

    patch_imports(monkeypatch, authenticator, sleep=record, monotonic=lambda: 1000)
    return seconds


@pytest.mark.extended
def test_each_wrong_password_after_ten_waits_longer_whatever_its_name_and_browser(hub, waits):
    assert {Browser(hub).sign_in(f"name{number}", "guess") for number in range(30)} == {None}
    assert waits == [0] * 11 + [*range(1, 16)] + [15] * 4


@pytest.mark.extended
def test_guesser_locks_nobody_out_and_learns_nothing_from_the_wait(hub, waits):
    (anna := Browser(hub)).sign_in("anna")
    for name in ("anna", "ben", "teacher") * 20:
        Browser(hub).sign_in(name, "guess")
    waits.clear()
    assert anna.sign_in("anna") == ("anna", False)
    assert Browser(hub).sign_in("teacher", (hub.folder / "teacher-password").read_text()) == ("teacher", True)
    assert waits == []
    assert (Browser(hub).sign_in("ben", "guess"), Browser(hub).sign_in("ben")) == (None, ("ben", False))
    assert waits == [15, 15]


@pytest.mark.extended
def test_room_that_signs_in_at_once_does_not_wait(hub, waits):
    assert all(Browser(hub).sign_in(f"name{number}") for number in range(40))
    assert set(waits) == {0}


@pytest.mark.extended
@pytest.mark.usefixtures("hub")
def test_no_role_opens_every_learners_server():
    from jupyterhub import roles

    scopes = {role["name"]: role["scopes"] for role in roles.get_default_roles()}
    assert {"admin:servers", "access:servers", "shares"} & {*scopes["admin"]} == {"admin:servers"}
    assert "access:servers!server" in scopes["server"]


@pytest.mark.extended
def test_link_in_the_hubs_folder_is_refused_before_it_is_read(tmp_path, load_config):
    (tmp_path / "learners/ann").mkdir(parents=True)
    (tmp_path / "learners/ann/hers").symlink_to("/")
    (tmp_path / "password").symlink_to(tmp_path / "elsewhere")
    with pytest.raises(SystemExit, match=r"Remove these:\n\./password$"):
        load_config()
    assert not (tmp_path / "elsewhere").exists()


@pytest.mark.extended
def test_schools_authenticator_inherits_no_password_teacher_or_open_door(tmp_path, load_config):
    (folder := tmp_path / "config").mkdir()
    shutil.copy(WORKSHOP / "jupyterhub_config.py", folder)
    (folder / "sign_in.py").write_text('c.JupyterHub.authenticator_class = "pam"')
    config = load_config(folder)
    assert (config.JupyterHub.authenticator_class, dict(config.Authenticator)) == ("pam", {})
    assert ["CLASS_PASSWORD" in each["environment"] for each in config.JupyterHub.services] == [False]


@pytest.mark.extended
def test_service_has_no_timeout_on_the_helm_charts_jupyterhub_which_refuses_it(load_config, monkeypatch):
    from jupyterhub.services.service import Service

    assert load_config().JupyterHub.services[0].get("timeout") == (
        300 if "timeout" in Service.class_traits() else None
    )
    monkeypatch.setattr(Service, "class_traits", dict)
    assert "timeout" not in load_config().JupyterHub.services[0]


@pytest.mark.extended
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_password_with_an_accent_works_however_it_is_saved_and_typed(tmp_path, request, encoding):
    (tmp_path / "password").write_text("Frühling2027\r\n", encoding=encoding)
    hub = request.getfixturevalue("hub")
    assert Browser(hub).sign_in("ann", "Frühling2027") == ("ann", False)
    assert Browser(hub).sign_in("bo", "Fru\u0308hling2027") == ("bo", False)
    assert Browser(hub).sign_in("cy", "Fruhling2027") is None


@pytest.mark.extended
@pytest.mark.parametrize(("headers", "is_secure"), [({}, False), ({"X-Forwarded-Proto": "https,http"}, True)])
def test_cookie_is_secure_behind_https_and_reaches_only_the_form(hub, headers, is_secure):
    browser = Browser(hub)
    browser.request.headers = headers
    browser.sign_in("ann")
    expected = {"expires_days": 365, "path": "/hub/login", "httponly": True, "secure": is_secure}
    assert browser.cookie_options == expected


@pytest.mark.extended
def test_browser_keeps_its_name_from_beaa3c71_and_after_a_new_cookie_secret(hub):
    browser = Browser(hub)
    browser.sign_in("ann")
    (cookie,) = browser.cookies
    browser.cookies[cookie] = create_signed_value(browser.settings["cookie_secret"], cookie, "1")
    assert browser.sign_in("ann") == ("ann", False)
    browser.settings["cookie_secret"] = os.urandom(32)
    assert browser.sign_in("ann") == ("ann", False)


@pytest.mark.extended
@pytest.mark.usefixtures("hub")
def test_account_cannot_be_renamed():
    from jupyterhub import orm

    user = orm.User(name="ann")
    with pytest.raises(HTTPError, match="can't be renamed"):
        user.name = "anne"
    assert user.name == "ann"


@pytest.mark.extended
def test_class_service_keeps_its_port_for_servers_that_outlive_the_hub(load_config):
    assert load_config().JupyterHub.services[0]["url"] == load_config().JupyterHub.services[0]["url"]


@pytest.mark.slow
def test_signing_in_works_on_the_helm_charts_jupyterhub(tmp_path):
    (version,) = set(
        re.findall(r"JUPYTERHUB=([\d.]+)", (ROOT / "docs/instructors/hosting.md").read_text("utf-8"))
    )
    uv = os.environ.get("UV") or shutil.which("uv") or pytest.skip("uv is not installed")
    install = ["pip", "install", "--no-config", "--no-deps", "--target", tmp_path, f"jupyterhub=={version}"]
    run_command([uv, *install], check=True, timeout=200)
    environment = environment_without("PYTEST_") | {"PYTHONPATH": str(tmp_path)}
    program = "import jupyterhub; print(jupyterhub.__version__)"
    assert run_command([sys.executable, "-c", program], env=environment).stdout.strip() == version
    result = run_command(
        [sys.executable, "-m", "pytest", "--ci", __file__], env=environment, cwd=ROOT, timeout=200
    )
    assert result.returncode == 0, result.stdout
