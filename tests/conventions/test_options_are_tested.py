"""Fails if no test passes an optional parameter of `lab` or of a fixture.

It reads the tests' source, because most runs leave the slow tests out. The solutions count, since tests run them.
"""

import ast
import inspect
from annotationlib import Format
from contextlib import suppress
from functools import cache

import pytest

from aurora_lab.course.lab import Lab
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.manual.reference.members import find_members
from aurora_lab.testing import fixtures
from support import ROOT, TESTS_FOLDER

pytestmark = [
    pytest.mark.extended,
    pytest.mark.filterwarnings("ignore::SyntaxWarning", "ignore:invalid escape sequence"),
]
parse = cache(ast.parse)


@cache
def read_sources():
    """The tests of conventions are left out, because they only list names."""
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


def is_parameter_passed(method, position, parameter):
    return any(
        parameter.name in (keyword.arg for keyword in call.keywords)
        or (parameter.kind is not parameter.KEYWORD_ONLY and len(call.args) > position)
        for source in read_sources()
        for call in find_calls(source, method)
    )


@pytest.mark.parametrize("cls", [Lab, LabCluster, fixtures.Aurora])
def test_every_optional_parameter_is_passed(cls):
    untested = []
    for member in find_members(cls):
        method = getattr(cls, member.name, None)
        if not inspect.isfunction(method):
            continue
        parameters = [
            item
            for name, item in inspect.signature(method, annotation_format=Format.STRING).parameters.items()
            if name != "self"
        ]
        untested += [
            f"{member.name}({parameter.name}=)"
            for position, parameter in enumerate(parameters)
            if parameter.default is not parameter.empty
            and not is_parameter_passed(member.name, position, parameter)
        ]
    assert not untested, ", ".join(untested)
