"""The errors that actions raise: each has the name of one that the service's own model knows."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

import aurora_lab
from aurora_lab.emulator.controlplane.api.models import error_shapes

REGION = Path(aurora_lab.__file__).parent / "emulator/controlplane"
SERVICES = {
    "dsql": "dsql",
    "data_api": "rds-data",
    "reader_scaling": "application-autoscaling",
    "insights": "pi",
    "tagging": "resourcegroupstaggingapi",
}
"""Which service a folder or file answers for; all others answer for RDS."""


def raised(path: Path) -> list[tuple[int, str, str]]:
    """The errors that a file names: line, name, service."""
    found = []
    for call in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if not isinstance(call, ast.Call) or getattr(call.func, "id", "") != "aws_error":
            continue
        texts = [each.value for each in call.args[:2] if isinstance(each, ast.Constant)]
        given = [each.value for each in call.keywords if each.arg == "service"]
        service = given[0].value if given and isinstance(given[0], ast.Constant) else None
        folder = SERVICES.get(path.relative_to(REGION).with_suffix("").parts[0], "rds")
        found += [(call.lineno, str(name), str(service or folder)) for name in texts[:1]]
    return found


FILES = {
    str(path.relative_to(REGION)): path
    for path in sorted(REGION.rglob("*.py"))
    if "api" not in path.relative_to(REGION).parts  # it answers for all services
}
# By their text, which is read while pytest collects tests; `raised` reads a file as a program.
RAISING = [name for name, path in FILES.items() if re.search(r"\baws_error\(", path.read_text("utf-8"))]


def test_most_folders_raise_some() -> None:
    assert {Path(name).parts[0] for name in RAISING if raised(FILES[name])} >= {
        "clusters",
        "databases",
        "parameters",
        "records",
        "dsql",
    }


@pytest.mark.parametrize("name", RAISING)
def test_every_error_is_one_of_its_service(name: str) -> None:
    unknown = [
        (line, error, service)
        for line, error, service in raised(FILES[name])
        if error not in error_shapes(service)
    ]
    assert unknown == []
