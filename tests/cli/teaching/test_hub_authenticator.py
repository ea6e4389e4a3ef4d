"""Tests the sign-in that docker/workshop/jupyterhub_config.py configures, without starting a hub."""

from __future__ import annotations

import asyncio
import atexit
from types import SimpleNamespace

import pytest
from traitlets.config.loader import PyFileConfigLoader

from support.course.jupyterhub import WORKSHOP


class Browser:
    """Stands in for the hub's login handler, and keeps its cookies."""

    def __init__(self, hub):
        self.hub = hub
        self.settings = {"login_url": "/hub/login"}
        self.cookies = {}
        self.find_user = hub.users.get

    def get_signed_cookie(self, name, max_age_days):
        return self.cookies.get(name) if max_age_days > 100 else None

    def set_signed_cookie(self, name, value, _days, **options):
        assert options == {"path": "/hub/login", "httponly": True}
        self.cookies[name] = value

    def get_argument(self, _name, _default):
        return self.typed_name

    async def submit(self, name, password=None):
        self.typed_name = name
        form = {"username": name, "password": password or (self.hub.folder / "password").read_text()}
        user = await self.hub.authenticator.get_authenticated_user(self, form)
        return user and (user["name"], user["admin"])

    def sign_in(self, name, password=None):
        return asyncio.run(self.submit(name, password))


@pytest.fixture
def load_config(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WORKSHOP_FOLDER", str(tmp_path))
    monkeypatch.setattr(atexit, "register", lambda function, *_, **__: function)
    return lambda folder=WORKSHOP: PyFileConfigLoader(str(folder / "jupyterhub_config.py")).load_config()


@pytest.fixture
def hub(tmp_path, load_config):
    config = load_config()
    from jupyterhub.app import JupyterHub  # slow to import

    authenticator = JupyterHub(config=config).authenticator_class(config=config)
    return SimpleNamespace(folder=tmp_path, authenticator=authenticator, users={})


def test_configuration_admits_learners_and_the_teacher_with_their_own_passwords(hub):
    teachers = (hub.folder / "teacher-password").read_text()
    assert Browser(hub).sign_in("Anna") == ("anna", False)
    assert Browser(hub).sign_in("teacher", teachers) == ("teacher", True)
    for name, password in (("teacher", None), ("ben", "wrong"), ("ben", teachers)):
        assert Browser(hub).sign_in(name, password) is None
    assert Browser(hub).sign_in("ben") == ("ben", False), "a failed sign-in takes no name"
