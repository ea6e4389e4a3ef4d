"""Fails if no test passes an option of a command, or an optional parameter of `lab` or of a fixture.

It reads the tests' source, because most runs leave the slow tests out. The solutions count, since tests run them.
"""

from __future__ import annotations

import ast
import inspect
import re
from contextlib import suppress
from functools import cache
from types import SimpleNamespace

import click
import pytest

from aurora_lab.cli.authoring.reference.members import find_members
from aurora_lab.cli.main import main
from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.grader import plugin as grader_plugin
from aurora_lab.testing import fixtures
from support import ROOT, TESTS_FOLDER

pytestmark = [
    pytest.mark.slow(ci=True),
    pytest.mark.filterwarnings("ignore::SyntaxWarning", "ignore:invalid escape sequence"),
]
parse = cache(ast.parse)


@cache
def read_sources():
    """The tests of conventions are left out, because they only list options."""
    files = [file for file in TESTS_FOLDER.rglob("*.py") if file.parent.name != "conventions"]
    files += ROOT.glob("solutions/*.py")
    return sorted((file.read_text(encoding="utf-8") for file in files), key=len)


def find_strings(node):
    """Yield the strings in code, except docstrings and those that an assertion looks for in some output."""
    match node:
        case ast.Expr(ast.Constant()):
            return
        case ast.Compare(ast.Constant(), _, [searched]):
            yield from find_strings(searched)
            return
        case ast.Constant(str(text)):
            yield text
    for child in ast.iter_child_nodes(node):
        yield from find_strings(child)


@cache
def find_words(source):
    tree = parse(source)
    names = [getattr(node, "id", "") or getattr(node, "attr", "") for node in ast.walk(tree)]
    names += [name.partition("_")[0] for name in names]
    return set(re.findall(r"[\w-]+", " ".join([*find_strings(tree), *names])))


def find_calls(source, method):
    """Yield a method's calls, also in the strings that a test sends to a kernel or to another pytest."""
    if f".{method}(" not in source:
        return
    for node in ast.walk(parse(source)):
        if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == method:
            yield node
    for text in find_strings(parse(source)):
        with suppress(SyntaxError):
            yield from find_calls(inspect.cleandoc(text), method)


def walk_commands(command, name=""):
    yield name, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for child in command.list_commands(context):
            yield from walk_commands(command.get_command(context, child), child)


def is_option_passed(spellings, command=""):
    """Return whether one file has both the option and its command, as a word or as the start of a name."""
    candidates = (
        source for source in read_sources() if any(name in source for name in spellings) and command in source
    )
    return any(
        words.intersection(spellings) and (not command or command in words)
        for words in map(find_words, candidates)
    )


def is_parameter_passed(method, position, parameter):
    return any(
        parameter.name in (keyword.arg for keyword in call.keywords)
        or (parameter.kind is not parameter.KEYWORD_ONLY and len(call.args) > position)
        for source in read_sources()
        for call in find_calls(source, method)
    )


def test_every_option_of_a_command_is_passed():
    untested = [
        f"{name} {option.opts[0]}"
        for name, command in walk_commands(main)
        for option in command.params
        if isinstance(option, click.Option)
        and not is_option_passed([*option.opts, *option.secondary_opts], name)
    ]
    assert not untested, ", ".join(untested)


@pytest.mark.parametrize("plugin", [fixtures, grader_plugin], ids=["fixtures", "grader"])
def test_every_pytest_option_is_passed(plugin):
    options = []
    group = SimpleNamespace(addoption=lambda name, **_: options.append(name))
    plugin.pytest_addoption(SimpleNamespace(getgroup=lambda *_: group))
    assert options
    untested = [option for option in options if not is_option_passed([option])]
    assert not untested, ", ".join(untested)


@pytest.mark.parametrize("cls", [Lab, LabCluster, fixtures.Aurora])
def test_every_optional_parameter_is_passed(cls):
    untested = []
    for member in find_members(cls):
        method = getattr(cls, member.name, None)
        if not inspect.isfunction(method):
            continue
        parameters = [item for name, item in inspect.signature(method).parameters.items() if name != "self"]
        untested += [
            f"{member.name}({parameter.name}=)"
            for position, parameter in enumerate(parameters)
            if parameter.default is not parameter.empty
            and not is_parameter_passed(member.name, position, parameter)
        ]
    assert not untested, ", ".join(untested)
