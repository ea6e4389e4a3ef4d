"""The import hook that resolves old module paths, and adds old names to a module when it is imported."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec

from aurora_lab.compat.module_paths import MOVED
from aurora_lab.compat.names import CHECK_HELPERS, CLASS_ATTRIBUTES, CLASS_PATCHES, LOOKS, MODULE_NAMES

TYPE_CHECKING = False  # importing `typing` would slow down every process that imports the package
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import CodeType, ModuleType
    from typing import Any

    _SearchPath = Sequence[str] | None

_PREFIX = "aurora_lab."
_MODULES_WITH_OLD_NAMES = [_PREFIX + name for name in {**MODULE_NAMES, **CLASS_ATTRIBUTES, **CLASS_PATCHES}]


class MovedModuleFinder:
    """Finds old module paths, and modules that have old names.

    It must come first in `sys.meta_path`, or Python would treat a leftover folder with only `__pycache__` as a
    package.
    """

    @staticmethod
    def find_spec(name: str, path: _SearchPath, _target: ModuleType | None = None) -> ModuleSpec | None:
        find = _FINDERS.get(name)  # every import of the process passes here
        return find(name, path) if find else None


def install() -> None:
    """Put the hook first in `sys.meta_path`, and add the old names to modules that were imported without it."""
    # Compare by name: coverage imports the package twice, and two hooks would ask each other forever.
    others = [finder for finder in sys.meta_path if finder.__module__ != __name__]
    sys.meta_path[:] = [MovedModuleFinder, *others]
    for name in _MODULES_WITH_OLD_NAMES:
        if name in sys.modules:
            _add_old_names(sys.modules[name])


def register_checks_package(package: str) -> None:
    """Offer `looks` and the old names of `common` in the package that a `checks/` folder is loaded into."""
    _FINDERS[f"{package}.common"] = lambda name, path: _find_and_patch(
        name, path, lambda module: keep_old_names(module.__name__, **CHECK_HELPERS)
    )
    _FINDERS[f"{package}.looks"] = _find_looks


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


def keep_old_names(module: str, **names: str) -> None:
    """Keep renamed or moved names importable from `module`: `old="new"`, or `old="other.module:new"`."""

    def resolve(name: str) -> object:
        if name not in names:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        return _resolve(names[name], module)

    vars(sys.modules[module]).setdefault("__getattr__", resolve)


def old_names[C: type](**names: str) -> Callable[[C], C]:
    """A class decorator that keeps renamed methods and attributes available: `old="new"`."""

    def decorate(cls: C) -> C:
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


class _Alias:
    def __init__(self, name: str) -> None:
        self.name = name
        self.__doc__ = f"The old name of `{name}`."

    def __get__(self, instance: object, owner: type | None = None) -> object:
        return getattr(owner, self.name, self) if instance is None else getattr(instance, self.name)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self.name, value)


def _resolve(reference: str, default_module: str = "") -> Any:
    module, _, name = reference.rpartition(":")
    return getattr(import_module(module or default_module), name)


def _add_old_names(module: ModuleType) -> None:
    key = module.__name__.removeprefix(_PREFIX)
    if key in MODULE_NAMES:
        keep_old_names(module.__name__, **MODULE_NAMES[key])
    for cls, names in CLASS_ATTRIBUTES.get(key, {}).items():
        old_names(**names)(getattr(module, cls))
    for cls, patch in CLASS_PATCHES.get(key, {}).items():
        _resolve(patch)(getattr(module, cls))


def _find_elsewhere(name: str, path: _SearchPath) -> ModuleSpec | None:
    """Ask the other finders, so that hooks such as pytest's assertion rewriting still apply."""
    specs = (
        finder.find_spec(name, path, None) for finder in sys.meta_path if finder is not MovedModuleFinder
    )
    return next(filter(None, specs), None)


def _find_and_patch(
    name: str, path: _SearchPath, patch: Callable[[ModuleType], None] = _add_old_names
) -> ModuleSpec | None:
    spec = _find_elsewhere(name, path)
    if spec is not None and spec.loader is not None:
        spec.loader = _PatchingLoader(spec, patch)  # type: ignore[assignment]
    return spec


class _PatchingLoader:
    """Calls `patch` after the real loader has run a module. The module keeps the real loader."""

    def __init__(self, spec: ModuleSpec, patch: Callable[[ModuleType], None]) -> None:
        self._spec = spec
        self._patch = patch
        self._loader: Any = spec.loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        module.__loader__ = self._spec.loader = self._loader
        self._loader.exec_module(module)
        self._patch(module)


def _find_moved(name: str, _path: _SearchPath) -> ModuleSpec | None:
    from importlib.util import find_spec

    path = current_path(name)
    if path == "":
        return ModuleSpec(name, None, is_package=True)
    target = find_spec(path) if path else None
    if target is None:
        return None
    is_package = target.submodule_search_locations is not None
    if is_package:
        _register_submodules(name, target)
    spec = ModuleSpec(name, _AliasLoader(target), origin=target.origin, is_package=is_package)  # type: ignore[arg-type]
    spec.has_location = target.has_location
    return spec


def _register_submodules(old_package: str, target: ModuleSpec) -> None:
    """Let the hook find the modules that kept their names in a moved package, or have left it since."""
    from pathlib import Path

    names = [
        file.stem for folder in target.submodule_search_locations or () for file in Path(folder).glob("*")
    ]
    names += [old.rpartition(".")[2] for old in MOVED if _PREFIX + old.rpartition(".")[0] == target.name]
    _FINDERS.update({f"{old_package}.{name}": _find_moved for name in names})


class _AliasLoader:
    """Returns the module itself and not a copy, so that both paths share its classes and state."""

    def __init__(self, target: ModuleSpec) -> None:
        self._target = target

    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, placeholder: ModuleType) -> None:
        name = placeholder.__name__
        module = import_module(self._target.name)
        if hasattr(module, "__path__"):
            # A package needs a separate module object, because `from old import module` looks up `old.module`.
            vars(placeholder).update({key: value for key, value in vars(module).items() if key[0] != "_"})
        else:
            sys.modules[name] = module

    def get_code(self, _name: str) -> CodeType:
        """Return the target's code, so that `python -m` works with the old path."""
        code: CodeType = self._target.loader.get_code(self._target.name)  # type: ignore[union-attr]
        return code


def _find_looks(name: str, path: _SearchPath) -> ModuleSpec | None:
    """Find a course's own `looks.py`, or else a module with the old names of its `common.py`."""
    return _find_elsewhere(name, path) or ModuleSpec(name, _LooksLoader())  # type: ignore[arg-type]


class _LooksLoader:
    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        common = import_module(".common", module.__package__)
        names = {old: getattr(common, new) for old, new in LOOKS.items() if hasattr(common, new)}
        vars(module).update(names, common=common)


_FINDERS: dict[str, Callable[[str, _SearchPath], ModuleSpec | None]] = {
    **dict.fromkeys(_MODULES_WITH_OLD_NAMES, _find_and_patch),
    **{_PREFIX + old: _find_moved for old in MOVED},
}
"""How to find each module that this hook is responsible for."""
