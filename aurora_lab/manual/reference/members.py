"""Describes the public methods, properties and attributes of a class."""

import ast
import inspect
import textwrap
from annotationlib import Format
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Any

from aurora_lab.manual.reference.markdown import format_code, format_docstring, format_list, format_prose

MAX_SIGNATURE_WIDTH = 88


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


def render_members(cls: type, receiver: str, level: int, omit: Collection[str] = ()) -> Iterator[str]:
    """Yield a section for each member, as `receiver.name`."""
    for member in find_members(cls):
        if member.name in omit:
            continue
        yield f"{'#' * level} `{receiver}.{member.name}`"
        usage = f"{receiver}.{member.name}{member.signature}"
        if member.signature:
            yield format_code(f"with {usage}:\n    ..." if member.is_context_manager else usage, "python")
        yield format_docstring(member.docstring)


def render_definition(value: Any, level: int) -> Iterator[str]:
    """Yield a section on how to call a function or a class, with a list of the class's attributes."""
    name = value.__name__
    yield f"{'#' * level} `{name}`"
    is_class = inspect.isclass(value)
    if inspect.isfunction(function := value.__init__ if is_class else value):
        signature = _describe_method(name, function if is_class else staticmethod(function)).signature
        yield format_code(name + signature.removesuffix(" -> None"), "python")
    yield format_docstring(value.__doc__)
    if is_class:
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
    signature = inspect.signature(function, annotation_format=Format.STRING)
    is_context_manager = inspect.isgeneratorfunction(function) and function is not method
    parameters = list(signature.parameters.values())[0 if isinstance(method, staticmethod) else 1 :]
    texts = list(_format_parameters(parameters))
    result = "" if is_context_manager else f" -> {signature.return_annotation}"
    text = f"({', '.join(texts)}){result}"
    if len(name + text) > MAX_SIGNATURE_WIDTH:
        text = "(\n" + "".join(f"    {parameter},\n" for parameter in texts) + f"){result}"
    return Member(name, text, function.__doc__ or "", is_context_manager)


def _format_parameters(parameters: list[inspect.Parameter]) -> Iterator[str]:
    """Yield parameters as the source has them. `str(signature)` would put the annotations in quotes."""
    has_star = False
    for parameter in parameters:
        if parameter.kind is parameter.KEYWORD_ONLY and not has_star:
            yield "*"
        has_star = parameter.kind in (parameter.VAR_POSITIONAL, parameter.KEYWORD_ONLY)
        name = parameter.replace(annotation=parameter.empty, default=parameter.empty)
        default = "" if parameter.default is parameter.empty else f" = {parameter.default!r}"
        yield f"{name}: {parameter.annotation}{default}"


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
