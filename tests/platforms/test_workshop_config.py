"""Tests what docker/workshop/ gives each learner, without a container engine or a cluster."""

import atexit
from types import SimpleNamespace

import pytest
import yaml
from traitlets.config.loader import PyFileConfigLoader

from support.course.jupyterhub import WORKSHOP


@pytest.fixture
def load_config(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("WORKSHOP_FOLDER", str(tmp_path / "class"))
    monkeypatch.setattr(atexit, "register", lambda function, *_, **__: function)
    return lambda name="jupyterhub_config.py": PyFileConfigLoader(str(WORKSHOP / name)).load_config()


def test_passwords_are_private_distinct_and_kept_over_a_restart(load_config, tmp_path):
    first, second = (load_config().SharedPasswordAuthenticator for _ in range(2))
    assert (first.user_password, first.admin_password) == (second.user_password, second.admin_password)
    assert (len(first.user_password), len(first.admin_password)) == (14, 34)
    assert (tmp_path / "class").stat().st_mode & 0o777 == 0o700


def test_each_learner_has_a_home_and_a_region_and_can_download_behind_a_proxy(
    load_config, tmp_path, monkeypatch
):
    from jupyterhub.spawner import SimpleLocalProcessSpawner

    inherited = {
        "HTTPS_PROXY": "http://proxy.example",
        "no_proxy": "localhost",
        "SSL_CERT_FILE": "company.pem",
    }
    for name, value in (inherited | {"AWS_SECRET_ACCESS_KEY": "the teacher's"}).items():
        monkeypatch.setenv(name, value)
    spawner = SimpleLocalProcessSpawner(config=load_config(), user=SimpleNamespace(name="ann", id=1))
    assert spawner.home_dir == str(tmp_path / "class/learners/ann")
    assert spawner.environment["AURORA_LAB_HOME"](spawner) == f"{spawner.home_dir}/region"
    assert inherited.items() <= spawner.environment.items()
    assert "AWS_SECRET_ACCESS_KEY" not in spawner.environment
    assert min(spawner.start_timeout, spawner.http_timeout) >= 120, "a whole class starts at once"


def test_each_learner_has_a_limited_container_and_a_volume_of_their_own(load_config):
    from dockerspawner import DockerSpawner

    config = load_config("docker_config.py")
    ann, bo = (DockerSpawner(config=config, user=SimpleNamespace(name=name)) for name in ("ann", "bo"))
    assert ann.volume_binds == {"aurora-workshop-ann": {"bind": "/home/learner", "mode": "rw"}}
    assert list(bo.volume_binds) == ["aurora-workshop-bo"]
    assert ann.extra_host_config == {"pids_limit": 2000}
    for name in ("ann-marie o'neil", "zoë_1@example.org", "я" * 39):
        assert ann.escape(name) == DockerSpawner._escape(name), "an existing volume would be lost"
    long_names = {ann.escape("я" * 59 + last) for last in "юя"}
    assert [len(f"aurora-workshop-{name}") <= 255 for name in long_names] == [True, True]
    assert (ann.mem_limit, ann.cpu_limit) == (2 * 1024**3, 2)


def test_containers_can_reach_the_hub_of_the_compose_file(load_config):
    config = load_config("docker_config.py")
    compose = yaml.safe_load((WORKSHOP / "compose.yml").read_text())
    assert (config.JupyterHub.spawner_class, config.JupyterHub.hub_ip) == ("docker", "0.0.0.0")
    assert config.JupyterHub.hub_connect_ip in compose["services"]
    assert config.DockerSpawner.network_name == compose["networks"]["learners"]["name"]
    assert config.DockerSpawner.image in {service.get("image") for service in compose["services"].values()}
    assert config.Authenticator.allow_all
