"""What scripted fakes share: their answers, their refusal, and how they get into a module."""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import ModuleType
from typing import Any, NoReturn

import pytest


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
    """Replace names of `source`, also in the lab's modules that have imported them with `from source import name`."""
    modules = [module for name, module in sys.modules.copy().items() if name.startswith("aurora_lab.")]
    for name, fake in fakes.items():
        real = getattr(source, name)
        for module in (*modules, source):
            if vars(module).get(name) is real:
                patch.setattr(module, name, fake)
