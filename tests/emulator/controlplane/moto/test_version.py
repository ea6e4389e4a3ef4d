"""Tests of the bounds on moto's version."""

from pathlib import Path

import moto
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.moto.version import REQUIREMENT
from support.fakes.served_region import RestartableRegion


@pytest.mark.parametrize("project", ["pyproject.toml", "docker/region/pyproject.toml"])
def test_projects_require_the_tested_versions(project: str) -> None:
    assert f'"{REQUIREMENT}"' in (Path(__file__).parents[4] / project).read_text(encoding="utf-8")


@pytest.mark.extended
@pytest.mark.parametrize("version", ["5.1.22", "5.10.0", "6.0.0.dev"])
def test_untested_version_is_refused_and_rds_works(
    restartable: RestartableRegion, monkeypatch: pytest.MonkeyPatch, version: str
) -> None:
    monkeypatch.setattr(moto, "__version__", version)
    with pytest.raises(ClientError, match=f"with moto {version}.*{REQUIREMENT}"):
        restartable.client("ec2").describe_route_tables()
    assert restartable.client("rds").describe_db_clusters()["DBClusters"] == []
