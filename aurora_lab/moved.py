"""Keeps the module paths and names of earlier releases working, for lessons, checks, settings and scripts."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec

from aurora_lab.moved_paths import MOVED

TYPE_CHECKING = False  # importing `typing` would slow down every process that imports the package
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import CodeType, ModuleType
    from typing import TypeVar

    _Class = TypeVar("_Class", bound=type)

_PREFIX = "aurora_lab."


def current_path(name: str) -> str | None:
    """Return an old module's current path: "" if the package is gone, None if it hasn't moved."""
    if not name.startswith(_PREFIX):
        return None
    old = name.removeprefix(_PREFIX)
    if old in MOVED:
        return MOVED[old] and _PREFIX + MOVED[old]
    package, _, module = old.rpartition(".")
    if not MOVED.get(package):
        return None
    moved = f"{_PREFIX}{MOVED[package]}.{module}"
    return current_path(moved) or moved  # it may have left that package since


class MovedModuleFinder:
    """Resolves old module paths to the current modules.

    It must come first in `sys.meta_path`, or Python would treat a leftover folder with only `__pycache__` as a
    package.
    """

    @staticmethod
    def find_spec(
        name: str, _path: Sequence[str] | None, _target: ModuleType | None = None
    ) -> ModuleSpec | None:
        path = current_path(name)
        if path == "":
            return ModuleSpec(name, None, is_package=True)
        target = find_spec(path) if path else None
        if target is None:
            return None
        is_package = target.submodule_search_locations is not None
        spec = ModuleSpec(name, _AliasLoader(target), origin=target.origin, is_package=is_package)  # type: ignore[arg-type]
        spec.has_location = target.has_location
        return spec


class _AliasLoader:
    """Returns the module itself and not a copy, so that both paths share its classes and state."""

    def __init__(self, target: ModuleSpec) -> None:
        self._target = target

    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, placeholder: ModuleType) -> None:
        name, module = placeholder.__name__, import_module(self._target.name)
        if hasattr(module, "__path__"):
            # A package needs a separate module object, because `from old import module` looks up `old.module`.
            vars(placeholder).update({key: value for key, value in vars(module).items() if key[0] != "_"})
        else:
            sys.modules[name] = module

    def get_code(self, _name: str) -> CodeType:
        """Return the target's code, so that `python -m` works with the old path."""
        code: CodeType = self._target.loader.get_code(self._target.name)  # type: ignore[union-attr]
        return code


def keep_old_names(module: str, **names: str) -> None:
    """Keep renamed or moved names importable from `module`: `old="new"`, or `old="other.module:new"`."""

    def resolve(name: str) -> object:
        if name not in names:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        path, _, new = names[name].rpartition(":")
        return getattr(import_module(path or module), new)

    vars(sys.modules[module])["__getattr__"] = resolve


class _Alias:
    def __init__(self, name: str) -> None:
        self.name = name
        self.__doc__ = f"The old name of `{name}`."

    def __get__(self, instance: object, owner: type | None = None) -> object:
        return getattr(owner, self.name, self) if instance is None else getattr(instance, self.name)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self.name, value)


def old_names(**names: str) -> Callable[[_Class], _Class]:
    """A class decorator that keeps renamed methods and attributes available: `old="new"`."""

    def decorate(cls: _Class) -> _Class:
        for old, new in names.items():
            setattr(cls, old, _Alias(new))
        return cls

    return decorate


def find_old_names(cls: type) -> dict[str, str]:
    """Return the current name for each old name that `old_names` has added to a class or its bases."""
    return {
        old: alias.name
        for base in reversed(cls.__mro__)
        for old, alias in vars(base).items()
        if isinstance(alias, _Alias)
    }


sys.meta_path.insert(0, MovedModuleFinder)
