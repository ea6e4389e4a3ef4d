"""Tests which strategy resolves endpoint names on machines that lack the better ones, with a hosts file of its own."""

import os
from pathlib import Path

import pytest

from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.testing import name_resolution
from aurora_lab.testing.name_resolution import SHIMS_FOLDER, ResolutionStrategy, resolvable_endpoints

ADDRESSES = {"writer": "127.0.0.2", "reader": "127.0.0.3"}
OWN_ENTRY = "127.0.0.9 mine\n"


@pytest.fixture
def hosts(tmp_path, monkeypatch):
    file = tmp_path / "hosts"
    file.write_text(OWN_ENTRY)
    monkeypatch.setattr(hosts_file, "HOSTS_PATH", file)
    return file


def allow(monkeypatch, *names):
    def can_resolve(strategy, name, address, environment):
        return strategy.name in names and ADDRESSES[name] == address and environment is not None

    monkeypatch.setattr(name_resolution, "can_resolve", can_resolve)
    monkeypatch.setattr(name_resolution, "_can_edit_container_hosts", lambda: "shared file" in names)


def entries(file):
    return {
        tuple(line.split()) for line in file.read_text().splitlines() if line and not line.startswith("#")
    }


@pytest.mark.parametrize("is_readable", [True, False])
def test_preloaded_library_gets_the_machines_entries_too(hosts, monkeypatch, is_readable):
    allow(monkeypatch, "preload", "shared file")
    if not is_readable:
        hosts.unlink()
        hosts.mkdir()
    with resolvable_endpoints(ADDRESSES, {"LD_PRELOAD": "own.so"}) as strategy:
        file = strategy.private_file
        assert strategy.variables == {
            "LD_PRELOAD": "own.so libnss_wrapper.so",
            "NSS_WRAPPER_HOSTS": str(file),
        }
        own = ("127.0.0.9", "mine") if is_readable else ("127.0.0.1", "localhost")
        assert entries(file) == {own, ("127.0.0.2", "writer"), ("127.0.0.3", "reader")}
        assert file.parent.stat().st_mode & 0o777 == 0o755
    assert not file.exists()


def test_shared_file_is_restored_after_an_error(hosts, monkeypatch):
    allow(monkeypatch, "shared file")
    with pytest.raises(KeyError), resolvable_endpoints(ADDRESSES, {}) as strategy:
        assert (strategy, strategy.watch_lookups()) == (ResolutionStrategy("shared file"), None)
        assert entries(hosts) == {("127.0.0.9", "mine"), ("127.0.0.2", "writer"), ("127.0.0.3", "reader")}
        raise KeyError
    assert hosts.read_text() == OWN_ENTRY


@pytest.mark.parametrize("has_marker", [True, False])
@pytest.mark.parametrize("is_mounted", [True, False])
def test_only_a_containers_own_hosts_file_is_edited(hosts, monkeypatch, has_marker, is_mounted):
    marker = hosts.with_name(".dockerenv")
    if has_marker:
        marker.touch()
    monkeypatch.setattr(name_resolution, "CONTAINER_MARKERS", [marker])
    monkeypatch.setattr(name_resolution, "can_resolve", lambda *_: False)
    monkeypatch.setattr(os.path, "ismount", lambda path: is_mounted and path == hosts)
    with resolvable_endpoints(ADDRESSES, {}) as strategy:
        outcome = strategy.name, hosts.read_text() == OWN_ENTRY
    assert outcome == (("shared file", False) if has_marker and is_mounted else ("drivers", True))


@pytest.mark.parametrize(("router", "address"), [(["127.0.0.1"], "127.0.0.1"), ([], "127.0.0.2")])
@pytest.mark.usefixtures("hosts")
def test_drivers_settings_are_added_to_the_users(monkeypatch, router, address):
    allow(monkeypatch)
    own = {"JAVA_TOOL_OPTIONS": "-Xss1m", "NODE_OPTIONS": "--trace", "PYTHONPATH": "lib"}
    with resolvable_endpoints(ADDRESSES, own, *router) as strategy:
        file = strategy.variables["AURORA_LAB_HOSTS"]
        assert ("127.0.0.3", "reader") in entries(Path(file))
    assert strategy == ResolutionStrategy(
        "drivers",
        variables={
            "PGHOSTADDR": address,
            "JAVA_TOOL_OPTIONS": f"-Xss1m -Djdk.net.hosts.file={file}",
            "NODE_OPTIONS": f'--trace --require "{SHIMS_FOLDER}/hosts.cjs"',
            "PYTHONPATH": f"lib{os.pathsep}{SHIMS_FOLDER}",
            "AURORA_LAB_HOSTS": file,
        },
    )


def test_strategy_whose_prefix_does_not_start_cannot_resolve(tmp_path):
    strategy = ResolutionStrategy("any", (str(tmp_path / "missing"),))
    assert name_resolution.can_resolve(strategy, "localhost", "127.0.0.1", {}) is False


def test_mount_is_lost_if_the_hosts_file_is_replaced_but_not_if_it_is_edited(hosts):
    has_lost_mount = name_resolution.ResolutionStrategy("hosts file", ("mount",)).watch_mount()
    hosts.write_text("")
    assert not has_lost_mount()
    hosts_file.write_hosts(hosts, OWN_ENTRY)
    assert has_lost_mount()
