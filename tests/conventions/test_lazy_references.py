"""Tests the `"module:name"` references in strings, which neither mypy nor import-linter can see."""

import re
import tomllib
from pkgutil import resolve_name

from support import ROOT

REFERENCES = [
    (".".join(file.relative_to(ROOT).with_suffix("").parts), reference)
    for file in sorted((ROOT / "aurora_lab").rglob("*.py"))
    for reference in re.findall(r'"(aurora_lab[\w.]+:\w+)"', file.read_text(encoding="utf-8"))
]


def layer_contracts() -> list[dict[str, int]]:
    """Return, for each of import-linter's layer contracts, the depth of its packages. The top layer has 0."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["importlinter"]
    return [
        {
            ".".join([*contract.get("containers", ()), name.strip()]): depth
            for depth, layer in enumerate(contract["layers"])
            for name in re.split("[:|]", layer)
        }
        for contract in settings["contracts"]
        if contract["type"] == "layers"
    ]


def layer_depth(module: str, layers: dict[str, int]) -> int | None:
    return next((depth for name, depth in layers.items() if f"{module}.".startswith(f"{name}.")), None)


def test_every_reference_in_a_string_resolves() -> None:
    assert len([resolve_name(reference) for _, reference in REFERENCES]) > 30


def test_no_reference_in_a_string_points_to_a_higher_layer() -> None:
    upward = []
    for layers in layer_contracts():
        for module, reference in REFERENCES:
            source, target = layer_depth(module, layers), layer_depth(reference.partition(":")[0], layers)
            if source is not None and target is not None and target < source:
                upward.append((module, reference))
    assert upward == []
