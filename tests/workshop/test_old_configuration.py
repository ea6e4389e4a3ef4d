"""Tests that a teacher's copies of the configuration files of release beaa3c71 keep working."""

from __future__ import annotations

import atexit
import os

import pytest
import yaml
from traitlets.config import Config
from traitlets.config.loader import PyFileConfigLoader
from traitlets.utils.importstring import import_item

from support.course.jupyterhub import sign_in, start_hub
from support.releases.notebooks import copy_released_file
from support.waiting import eventually

pytestmark = pytest.mark.extended


@pytest.fixture
def old(tmp_path):
    for name in ("jupyterhub_config.py", "docker_config.py", "values.yaml"):
        copy_released_file("beaa3c71", f"docker/workshop/{name}", tmp_path)
    return tmp_path


@pytest.mark.slow
def test_hub_starts_and_gets_a_learners_reports(old):
    with start_hub(old / "jupyterhub_config.py") as hub:
        ann = sign_in(hub.url, "Ann", (hub.folder / "password").read_text())
        ann.start_server()
        eventually(lambda: "help" in ann.call_api("aurora-lab/class"), "the class service has answered")
        assert ann.call_api("aurora-lab/class", {"help": "00.1"})["help"] == "00.1"


def test_docker_configuration_reaches_the_class_service(old, monkeypatch):
    monkeypatch.chdir(old)
    monkeypatch.setenv("WORKSHOP_FOLDER", str(old / "class"))
    monkeypatch.setattr(atexit, "register", lambda function, *_, **__: function)
    hub = PyFileConfigLoader(str(old / "docker_config.py")).load_config().JupyterHub
    (service,) = hub.services
    assert (service["url"], service["command"][-1]) == ("http://127.0.0.1:10101", "0.0.0.0")
    assert import_item(hub.authenticator_class).__name__ == "ClassAuthenticator"


def test_helm_values_add_the_class_service(old, monkeypatch):
    monkeypatch.setenv("POD_IP", "127.0.0.7")
    values = yaml.safe_load((old / "values.yaml").read_text())["hub"]
    config = Config(values["config"])
    exec(values["extraConfig"]["class"], {"c": config, "os": os})
    assert [service["url"] for service in config.JupyterHub.services] == ["http://127.0.0.7:10101"]
