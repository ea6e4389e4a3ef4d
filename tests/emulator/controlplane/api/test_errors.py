"""Checks that every error the control plane raises with `aws_error` exists in its service's API model."""

import ast
import re
from pathlib import Path

import pytest

import aurora_lab
from aurora_lab.emulator.controlplane.api.models import error_shapes

CONTROL_PLANE = Path(aurora_lab.__file__).parent / "emulator/controlplane"
SERVICE_BY_MODULE = {
    "dsql": "dsql",
    "data_api": "rds-data",
    "autoscaling": "application-autoscaling",
    "cloudwatch": "cloudwatch",
    "insights": "pi",
    "tagging": "resourcegroupstaggingapi",
}
"""The service that a package or module implements. All others implement RDS."""

FILES = {
    str(path.relative_to(CONTROL_PLANE)): path
    for path in sorted(CONTROL_PLANE.rglob("*.py"))
    if "api" not in path.relative_to(CONTROL_PLANE).parts  # it serves all services
}
# A text search keeps test collection fast. `find_raised_errors` parses the file.
FILES_WITH_ERRORS = [
    name for name, path in FILES.items() if re.search(r"\baws_error\(", path.read_text("utf-8"))
]


def find_raised_errors(path: Path) -> list[tuple[int, str, str]]:
    """Return the line, error name and service of each `aws_error` call in a file."""
    errors = []
    for call in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if not isinstance(call, ast.Call) or getattr(call.func, "id", "") != "aws_error":
            continue
        constants = [each.value for each in call.args[:2] if isinstance(each, ast.Constant)]
        service_arguments = [each.value for each in call.keywords if each.arg == "service"]
        service = (
            service_arguments[0].value
            if service_arguments and isinstance(service_arguments[0], ast.Constant)
            else None
        )
        default_service = SERVICE_BY_MODULE.get(
            path.relative_to(CONTROL_PLANE).with_suffix("").parts[0], "rds"
        )
        errors += [(call.lineno, str(name), str(service or default_service)) for name in constants[:1]]
    return errors


def test_scan_finds_aws_error_calls_in_main_packages() -> None:
    assert {Path(name).parts[0] for name in FILES_WITH_ERRORS if find_raised_errors(FILES[name])} >= {
        "clusters",
        "rds_instances",
        "parameters",
        "simple_resources",
        "dsql",
    }


@pytest.mark.extended
@pytest.mark.parametrize("name", FILES_WITH_ERRORS)
def test_every_raised_error_exists_in_its_service_model(name: str) -> None:
    unknown = [
        (line, error, service)
        for line, error, service in find_raised_errors(FILES[name])
        if error not in error_shapes(service)
    ]
    assert unknown == []
