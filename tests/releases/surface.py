"""Prints the public surface of the installed aurora-lab as sorted JSON, without starting a region.

    uv run python tests/releases/surface.py > tests/releases/surfaces/COMMIT.json

The surface is the commands and options, the methods of `lab`, the pytest options, entry points, environment
variables, fields of files and JSON responses, exercise ids, and the implemented AWS operations.
It has only what the manual shows.
"""

import ast
import dataclasses
import enum
import importlib
import inspect
import json
import re
import sys
import textwrap
from annotationlib import Format
from importlib import metadata
from pathlib import Path
from typing import Any

DISTRIBUTION = "aurora-lab"


def to_json_value(value: Any) -> Any:
    """Convert a value to one that JSON supports and that is the same in every run."""
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, enum.Enum):
        return value.value if isinstance(value.value, (str, int)) else value.name
    if isinstance(value, (list, tuple, set, frozenset)):
        return [to_json_value(item) for item in value]
    if callable(value):
        return "(computed)"
    text = str(value)
    return "(unset)" if "UNSET" in text.upper() or " object at 0x" in text else text


def describe_package() -> dict[str, Any]:
    """Return the distribution's requirements and entry points."""
    distribution = metadata.distribution(DISTRIBUTION)
    entry_points: dict[str, dict[str, str]] = {}
    for point in distribution.entry_points:
        entry_points.setdefault(point.group, {})[point.name] = point.value
    return {
        "version": distribution.version,
        "requires_python": distribution.metadata["Requires-Python"],
        "requires": sorted(distribution.requires or []),
        "extras": sorted(distribution.metadata.get_all("Provides-Extra") or []),
        "entry_points": entry_points,
    }


def describe_command(command: Any) -> dict[str, Any]:
    """Return the arguments, options and subcommands of a click command."""
    import click

    description: dict[str, Any] = {"arguments": [], "options": {}}
    for parameter in command.params:
        kind = parameter.type
        details: dict[str, Any] = {"type": kind.name, "required": parameter.required}
        if isinstance(kind, click.Choice):
            details["choices"] = [to_json_value(item) for item in kind.choices]
        if parameter.nargs != 1:
            details["nargs"] = parameter.nargs
        if isinstance(parameter, click.Argument):
            description["arguments"].append({"name": parameter.name, **details})
            continue
        details["default"] = to_json_value(parameter.default)
        if getattr(parameter, "is_flag", False):
            details["flag"] = True
        if parameter.multiple:
            details["multiple"] = True
        if parameter.envvar:
            details["environment"] = to_json_value(parameter.envvar)
        if getattr(parameter, "hidden", False):
            details["hidden"] = True
        description["options"][" ".join(sorted([*parameter.opts, *parameter.secondary_opts]))] = details
    if isinstance(command, click.Group):
        context = click.Context(command)
        description["commands"] = {
            name: describe_command(command.get_command(context, name))
            for name in command.list_commands(context)
        }
    return description


def describe_cli() -> dict[str, Any]:
    return describe_command(importlib.import_module("aurora_lab.cli.main").main)


def describe_lab() -> dict[str, Any]:
    """Return the methods and properties of `lab`. Inspect its class, since an instance starts a region."""
    module = importlib.import_module("aurora_lab.course.lab")
    methods: dict[str, str] = {}
    properties: dict[str, str] = {}
    for name, item in inspect.getmembers(module.Lab):
        if name.startswith("_"):
            continue
        if isinstance(item, property):
            properties[name] = str(
                inspect.signature(item.fget, annotation_format=Format.STRING).return_annotation
            )
        elif inspect.isfunction(item):
            methods[name] = re.sub(
                r"^\(self(, )?", "(", str(inspect.signature(item, annotation_format=Format.STRING))
            )
    magics = re.findall(r'magic_name="(\w+)"', inspect.getsource(module))
    return {"methods": methods, "properties": properties, "cell_magics": sorted(magics)}


def describe_pytest_options() -> dict[str, Any]:
    options: dict[str, Any] = {}

    class Group:
        def addoption(self, *names: str, **details: Any) -> None:
            kind = details.get("type")
            options[" ".join(names)] = {
                "action": details.get("action", "store"),
                "default": to_json_value(details.get("default")),
                "type": getattr(kind, "__name__", None),
                "choices": to_json_value(details.get("choices")),
            }

        _addoption = addoption

    class Parser(Group):
        def getgroup(self, *_: Any, **__: Any) -> Group:
            return Group()

        def addini(self, name: str, *_: Any, **details: Any) -> None:
            options[f"ini: {name}"] = {"default": to_json_value(details.get("default"))}

    for point in metadata.distribution(DISTRIBUTION).entry_points:
        if point.group == "pytest11":
            point.load().pytest_addoption(Parser())
    return options


def package_folder() -> Path:
    return Path(importlib.import_module("aurora_lab").__file__ or "").parent


def describe_environment() -> dict[str, Any]:
    """Return the documented variables that the package uses, and those that connect a shell to the region."""
    named: set[str] = set()
    for path in package_folder().rglob("*.py"):
        if "_course" not in path.parts:
            named.update(re.findall(r"\bAURORA_LAB_[A-Z_]*[A-Z]\b", path.read_text(encoding="utf-8")))
    manual = (package_folder().parent / "docs/reference/environment.md").read_text(encoding="utf-8")
    home = importlib.import_module("aurora_lab.common.home")
    info = home.RegionInfo(**{field.name: 0 for field in dataclasses.fields(home.RegionInfo)})
    return {
        "named": sorted(named.intersection(re.findall(r"\w+", manual))),
        "of_a_shell_in_the_lab": sorted(home.Home(Path("/home")).environment(info)),
    }


def literal_dict_keys(module: str, function: str) -> list[str]:
    """Return the constant keys of the dictionary literals in a function."""
    item: Any = importlib.import_module(module)
    for part in function.split("."):
        item = getattr(item, part)
    tree = ast.parse(textwrap.dedent(inspect.getsource(item)))
    keys = (key for node in ast.walk(tree) if isinstance(node, ast.Dict) for key in node.keys)
    return sorted({str(key.value) for key in keys if isinstance(key, ast.Constant)})


def describe_files() -> dict[str, Any]:
    """Return the fields of stored files, and of the JSON that is printed or served."""
    home = importlib.import_module("aurora_lab.common.home").Home
    store = importlib.import_module("aurora_lab.emulator.controlplane.store")
    names = ("state", "info_file", "log", "ca_file")
    return {
        "home": {name: str(getattr(home(Path("/HOME")), name).relative_to("/HOME")) for name in names},
        "home_format": store.SCHEMA_VERSION,
        "progress": importlib.import_module("aurora_lab.course.records.progress").PROGRESS,
        "grades.json": sorted(
            {
                *literal_dict_keys("aurora_lab.grader.report", "Submission.as_dict"),
                *importlib.import_module("aurora_lab.grader.report").OPTIONAL_FIELDS,
            }
        ),
        "grades.json exercises": result_fields(),
        "status --json": literal_dict_keys("aurora_lab.emulator.controlplane.lab_api.api", "LabApi.status"),
        "bill --config": bill_keys(),
    }


def result_fields() -> list[str]:
    """Return the fields of an exercise in a grade report."""
    module = importlib.import_module("aurora_lab.grader.report")
    fields = dataclasses.fields(module.Result)
    return [field.name for field in fields if field.name not in ("notebook", "lesson", "kind")]


def bill_keys() -> list[str]:
    """Return the keys of a plan for `bill --config`, taken from the command's example."""
    import tomllib

    from click.testing import CliRunner

    command = importlib.import_module("aurora_lab.cli.main").main
    text = CliRunner().invoke(command, ["bill", "--example"]).output

    def keys(table: dict[str, Any], prefix: str = "") -> list[str]:
        names = []
        for name, value in table.items():
            rows = value if isinstance(value, list) else [value]
            inner = [row for row in rows if isinstance(row, dict)]
            names += [key for row in inner for key in keys(row, f"{prefix}{name}.")] or [prefix + name]
        return names

    return sorted(set(keys(tomllib.loads(text))))


def describe_lessons() -> dict[str, Any]:
    """Return the lessons' files and exercise ids, by which progress and answers are stored."""
    places = importlib.import_module("aurora_lab.course.places").find_places()
    read = importlib.import_module("aurora_lab.course.places").read_catalog
    files = {path.stem[:2]: path.name for path in places.lessons.glob("[0-9][0-9]_*.ipynb")}
    return {
        entry.number: {"file": files.get(entry.number), "exercises": list(entry.exercises)}
        for entry in read(places.lessons)
    }


def describe_aws_operations() -> dict[str, list[str]]:
    """Return the AWS operations that the region implements. Others go to moto or are rejected."""
    from botocore import xform_name
    from botocore.session import Session

    providers = importlib.import_module("aurora_lab.emulator.controlplane.interfaces").PROVIDERS
    return {
        service: [
            item
            for item in Session().get_service_model(service).operation_names
            if hasattr(provider, xform_name(item))
        ]
        for service, provider in providers.items()
    }


def main() -> None:
    sections = {
        "aws": describe_aws_operations,
        "cli": describe_cli,
        "environment": describe_environment,
        "files": describe_files,
        "lab": describe_lab,
        "lessons": describe_lessons,
        "package": describe_package,
        "pytest": describe_pytest_options,
    }
    json.dump({name: read() for name, read in sections.items()}, sys.stdout, indent=1, sort_keys=True)
    print()


if __name__ == "__main__":
    main()
