"""What scripted fakes share: their answers, their refusal, and how they get into a module."""

import sys
from collections.abc import Callable
from functools import lru_cache
from types import ModuleType
from typing import Any, NoReturn

import pytest

_replaced: list[tuple[str, Any, Any]] = []
"""The name, the real object and the fake of each replacement that `patch_everywhere` has made in this test."""


def in_turn(*answers: Any) -> Callable[..., Any]:
    """Return a function that gives one answer per call, and then keeps giving the last."""
    remaining = list(answers)
    return lambda *_, **__: remaining.pop(0) if len(remaining) > 1 else remaining[0]


def resolve_answer(answer: Any, /, *args: Any, **params: Any) -> Any:
    """An answer is a value, an exception to raise, or a function of the request that returns either."""
    answer = answer(*args, **params) if callable(answer) else answer
    if isinstance(answer, BaseException):
        raise answer.with_traceback(None)
    return answer


def refuse(request: str) -> NoReturn:
    """Fail the test. `except Exception` in the code under test doesn't catch this."""
    pytest.fail(f"The fake wasn't told to expect: {request}")


def patch_imports(
    patch: pytest.MonkeyPatch, module: ModuleType, source: ModuleType | None = None, /, **fakes: Any
) -> None:
    """Replace imported names only for `module`, whether it uses `import source` or `from source import name`.

    Without `source`, it must import each of them, or a module that has it.
    """
    namespace = vars(module).copy()
    modules = {name: value for name, value in namespace.items() if isinstance(value, ModuleType)}
    direct = fakes.keys() & namespace.keys() - modules.keys()
    for name in direct:
        patch.setattr(module, name, fakes[name])
    unused = fakes.keys() - direct
    for alias, imported in modules.items():
        if source is None:
            names = {name for name in fakes.keys() - direct if hasattr(imported, name)}
        else:
            names = set(fakes) if imported.__name__ == source.__name__ else set()
        if names:
            overlay = ModuleType(imported.__name__)
            vars(overlay).update({name: fakes[name] for name in names}, __getattr__=imported.__getattribute__)
            patch.setattr(module, alias, overlay)
            unused -= names
    assert source or not unused, f"{module.__name__} doesn't import {unused}"


def patch_everywhere(patch: pytest.MonkeyPatch, source: ModuleType, /, **fakes: Any) -> None:
    """Replace names of `source` for one test, also in the lab's modules that use `from source import name`."""
    for name, fake in fakes.items():
        real = getattr(source, name)
        _replaced.append((name, real, fake))
        for module in (*_lab_modules_with(name, real), source):
            patch.setattr(module, name, fake)


def restore_late_imports() -> None:
    """Take the fakes of `patch_everywhere` out of modules that were first imported during the test."""
    while _replaced:
        name, real, fake = _replaced.pop()
        for module in _lab_modules_with(name, fake):
            setattr(module, name, real)


def _lab_modules_with(name: str, value: object) -> list[ModuleType]:
    modules = map(sys.modules.get, _lab_module_names(len(sys.modules), next(reversed(sys.modules))))
    return [module for module in modules if module and vars(module).get(name) is value]


@lru_cache(maxsize=1)
def _lab_module_names(_module_count: int, _last_imported: str) -> list[str]:
    """Thousands of tests ask, and the answer changes only with an import."""
    return [key for key in sys.modules.copy() if key.startswith("aurora_lab.")]
