"""Tests that each engine implements the `Engine` interface."""

from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine, get_engine_by_family
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.base import Runtime
from support.fakes.runtime import FakeRuntime


@pytest.mark.parametrize("name", ENGINES)
def test_every_engine_implements_whole_engine_interface(name: str, tmp_path: Path) -> None:
    engine, runtime = ENGINES[name], cast(Runtime, FakeRuntime())
    assert [attribute for attribute in Engine.__annotations__ if not hasattr(engine, attribute)] == []
    template = cast(PostgreSqlTemplate, SimpleNamespace(runtime=runtime, folder=tmp_path, settings=list))
    engines = VersionManager(runtime, template)
    version = engine.resolve_and_install(engines, None)
    major = engine.major_version(version)
    assert version in engine.offered_versions(engines)
    assert (get_engine({"Engine": name}), get_engine_by_family(f"{name}{major}")) == (engine, engine)
    assert version == engine.latest_version(engines, major) == engine.effective_version(engines, version)
    assert engine.parameter_catalogue(engines, version).engine_version == version
    assert version in engine.version_description(version) or version.endswith(
        engine.version_description(version).split()[2]
    )
    assert major in engine.support_dates
    engine.validate_capacity_range(version, engine.capacity_limits(version))
    engine.validate_supported_params({"MasterUsername": "teacher"})
    for param in (*engine.unsupported_by_aws, *engine.unsupported_locally):
        with pytest.raises(AwsError):
            engine.validate_supported_params({param: True})
    plane = engine.create_data_plane(
        engines, version, tmp_path / "one", tmp_path / "backup", (tmp_path, tmp_path, "secret")
    )
    assert (plane.has_volume(), plane.is_running("db-1"), plane.promoted_successor()) == (False, False, None)
    assert type(plane.backup.archive) is type(engine.open_archive(runtime, tmp_path / "backup"))
    log = engine.server_log_path(tmp_path / "one", "db-1")
    assert set(engine.exportable_logs(log)) <= set(engine.log_types)
    assert engine.list_log_files(log) in (None, {})
