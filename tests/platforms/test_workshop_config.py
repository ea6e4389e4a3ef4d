"""Tests what docker/workshop/ gives each learner, without a container engine or a cluster."""

from __future__ import annotations

import atexit
from types import SimpleNamespace

import pytest
from traitlets.config.loader import PyFileConfigLoader

from support.course.jupyterhub import WORKSHOP


@pytest.fixture
def create_spawner(tmp_path, monkeypatch):
    from dockerspawner import DockerSpawner

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WORKSHOP_FOLDER", str(tmp_path))
    monkeypatch.setattr(atexit, "register", lambda function, *_, **__: function)
    config = PyFileConfigLoader(str(WORKSHOP / "docker_config.py")).load_config()
    return lambda name: DockerSpawner(config=config, user=SimpleNamespace(name=name))


def test_each_learner_has_a_limited_container_and_a_volume_of_their_own(create_spawner):
    ann, bo = map(create_spawner, ("ann", "bo"))
    assert ann.volume_binds == {"aurora-workshop-ann": {"bind": "/home/learner", "mode": "rw"}}
    assert list(bo.volume_binds) == ["aurora-workshop-bo"]
    assert (ann.mem_limit, ann.cpu_limit) == (2 * 1024**3, 2)
