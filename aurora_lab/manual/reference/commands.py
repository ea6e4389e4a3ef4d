"""The page of commands: `aurora-lab`, and the options that the plugins add to pytest."""

from collections.abc import Iterator
from types import ModuleType
from typing import Any

import click

from aurora_lab.cli.commands import COMMANDS, COMMANDS_BY_AUDIENCE
from aurora_lab.cli.invocation import PROGRAM_NAME
from aurora_lab.cli.main import main
from aurora_lab.cli.small_install import COURSE_COMMANDS, DISTRIBUTION_NAME
from aurora_lab.grader import plugin as grader_plugin
from aurora_lab.manual.reference.markdown import (
    format_code,
    format_docstring,
    format_list,
    format_names,
    format_prose,
)
from aurora_lab.testing import fixtures as fixtures_plugin


class _OptionRecorder:
    """Stands in for pytest's parser, which has no public way to list its options."""

    def __init__(self) -> None:
        self.options: dict[str, dict[str, Any]] = {}

    def getgroup(self, *_: str) -> _OptionRecorder:
        return self

    def addoption(self, name: str, **settings: Any) -> None:
        self.options[name] = settings


def render() -> Iterator[str]:
    yield "# Commands"
    yield (
        f"This page lists every command and option of `{PROGRAM_NAME}`, and the [options for pytest](#pytest-options). "
        "In a clone, put `uv run` in front of a command. `-h` or `--help` prints the same text in a terminal."
    )
    yield f"## `{PROGRAM_NAME}`"
    yield from _render_command(main, PROGRAM_NAME)
    yield (
        f"The smaller package `{DISTRIBUTION_NAME}` has only these commands: "
        f"{format_names(name for name in COMMANDS if name not in COURSE_COMMANDS)}."
    )
    for audience, commands in COMMANDS_BY_AUDIENCE.items():
        yield f"## {audience}"
        yield format_list(
            f"[`{name}`](#{PROGRAM_NAME}-{name}): {format_prose(command.summary)}"
            for name, command in commands.items()
        )
        for name in commands:
            yield from _render_subcommand(main, name, PROGRAM_NAME)
    yield "## pytest options"
    yield "### Options for the fixtures"
    yield "These options configure the [fixtures](fixtures.md) for testing your application."
    yield format_list(_format_pytest_options(fixtures_plugin))
    yield "### Options for grading"
    yield "`pytest --grade NOTEBOOK` grades a lesson's notebook. See [Grading](../instructors/grading.md)."
    yield format_list(_format_pytest_options(grader_plugin))


def _render_subcommand(group: click.Group, name: str, group_path: str) -> Iterator[str]:
    context = click.Context(group)
    path = f"{group_path} {name}"
    command = group.get_command(context, name)
    assert command is not None
    yield f"{'#' * (len(path.split()) + 1)} `{path}`"
    yield from _render_command(command, path)
    if isinstance(command, click.Group):
        for child in command.list_commands(context):
            yield from _render_subcommand(command, child, path)


def _render_command(command: click.Command, path: str) -> Iterator[str]:
    yield format_code(" ".join([path, *command.collect_usage_pieces(click.Context(command))]))
    yield format_docstring(command.help)
    yield format_list(_format_option(option) for option in command.params if isinstance(option, click.Option))


def _format_option(option: click.Option) -> str:
    value = "" if option.is_flag else f" {_value_name(option)}"
    names = format_names(f"{name}{value}" for name in (*option.opts, *option.secondary_opts))
    sentences = [format_prose(option.help or "")]
    if isinstance(option.type, click.Choice):
        sentences.append(f"Choices: {format_names(map(str, option.type.choices))}.")
    if isinstance(option.type, (click.IntRange, click.FloatRange)):
        sentences.append(f"Range: {_format_range(option.type)}.")
    # An option whose help text gives the default has `show_default=False`.
    if not option.is_flag and option.show_default is not False:
        sentences.append(_format_default(option.to_info_dict()["default"]))
    return f"{names}: {' '.join(filter(None, sentences))}"


def _value_name(option: click.Option) -> str:
    if option.metavar:
        return option.metavar
    return "CHOICE" if isinstance(option.type, click.Choice) else option.type.name.split()[0].upper()


def _format_range(limits: click.IntRange | click.FloatRange) -> str:
    bounds = (
        ("more than" if limits.min_open else "at least", limits.min),
        ("less than" if limits.max_open else "at most", limits.max),
    )
    return ", ".join(f"{words} {bound:,.15g}" for words, bound in bounds if bound is not None)


def _format_default(default: object) -> str:
    if default in (None, ""):
        return ""
    return f"Default: `{default:g}`." if isinstance(default, float) else f"Default: `{default}`."


def _format_pytest_options(plugin: ModuleType) -> Iterator[str]:
    recorder = _OptionRecorder()
    plugin.pytest_addoption(recorder)
    for name, settings in recorder.options.items():
        value = "" if settings.get("action") == "store_true" else f" {settings['metavar']}"
        text = settings["help"]
        default = _format_default(settings.get("default"))
        yield f"`{name}{value}`: {format_prose(text[0].upper() + text[1:])}. {default}".rstrip()
