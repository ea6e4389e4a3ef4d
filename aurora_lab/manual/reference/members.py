"""Describes the public methods, properties and attributes of a class."""

import ast
import inspect
import textwrap
from annotationlib import Format
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import pairwise
from typing import Any

from aurora_lab.manual.reference.markdown import format_code, format_docstring, format_list, format_prose

MAX_SIGNATURE_WIDTH = 72
"""Without the return type."""


@dataclass(frozen=True)
class Member:
    name: str
    signature: str
    """What follows the name: parameters and return type, or an attribute's type."""
    docstring: str
    is_context_manager: bool = False


def find_members(cls: type) -> list[Member]:
    """Return the public members that this package defines for a class, by name.

    Attributes without a docstring are left out.
    """
    members: dict[str, Member] = {}
    for base in reversed(cls.__mro__):
        if base.__module__.startswith("aurora_lab."):
            members |= {member.name: member for member in (*_find_attributes(base), *_find_functions(base))}
    return [members[name] for name in sorted(members) if not name.startswith("_")]


def render_members(cls: type, receiver: str, level: int) -> Iterator[str]:
    """Yield a section for each member, as `receiver.name`."""
    for member in find_members(cls):
        yield f"{'#' * level} `{receiver}.{member.name}`"
        usage = f"{receiver}.{member.name}{member.signature}"
        if member.signature:
            yield format_code(f"with {usage}:\n    ..." if member.is_context_manager else usage, "python")
        yield format_docstring(member.docstring)


def render_definition(value: Any, level: int) -> Iterator[str]:
    """Yield a section on how to call a function or a class, with a list of the class's attributes."""
    name = value.__name__
    yield f"{'#' * level} `{name}`"
    with suppress(ValueError):  # an exception that takes any arguments
        yield format_code(name + _format_signature(name, value).removesuffix(" -> None"), "python")
    yield format_docstring(value.__doc__)
    if inspect.isclass(value):
        yield format_list(
            f"`{item.name}`: {format_prose(item.docstring)}" for item in _find_attributes(value)
        )


def _find_functions(cls: type) -> Iterator[Member]:
    for name, value in vars(cls).items():
        if isinstance(value, (property, cached_property)):
            getter: Any = value.fget if isinstance(value, property) else value.func
            result = inspect.get_annotations(getter, format=Format.STRING)["return"]
            yield Member(name, f": {result}", getter.__doc__ or "")
        elif inspect.isroutine(value) and not name.startswith("_"):
            yield _describe_method(name, value)


def _describe_method(name: str, method: Any) -> Member:
    function = inspect.unwrap(method)
    is_context_manager = inspect.isgeneratorfunction(function) and function is not method
    text = _format_signature(name, function if isinstance(method, staticmethod) else partial(function, None))
    return Member(
        name,
        text.rpartition(" -> ")[0] if is_context_manager else text,
        function.__doc__ or "",
        is_context_manager,
    )


def _format_signature(name: str, function: Any) -> str:
    signature = inspect.signature(function, annotation_format=Format.STRING)
    return signature.format(max_width=MAX_SIGNATURE_WIDTH - len(name), quote_annotation_strings=False)


def _find_attributes(cls: type) -> Iterator[Member]:
    """Yield the attributes that the class's body or `__init__` assigns with a docstring below."""
    (definition,) = ast.parse(textwrap.dedent(inspect.getsource(cls))).body
    assert isinstance(definition, ast.ClassDef)
    statements = list(definition.body)
    for node in definition.body:
        if isinstance(node, ast.FunctionDef) and node.name == "__init__":
            statements += node.body
    for pair in pairwise(statements):
        match pair:
            case ast.AnnAssign(target, annotation), ast.Expr(ast.Constant(str(docstring))):
                name = ast.unparse(target).removeprefix("self.")
                yield Member(name, f": {ast.unparse(annotation)}", docstring)
            case ast.Assign([assigned]), ast.Expr(ast.Constant(str(docstring))):
                yield Member(ast.unparse(assigned).removeprefix("self."), "", docstring)
