"""Runs a lesson's code in the learner's kernel without showing its output."""

import ast
import asyncio
from concurrent.futures import ThreadPoolExecutor

from IPython.utils.capture import capture_output

from aurora_lab.course.kernel.definitions import Namespace


def execute_quietly(code: str, namespace: Namespace) -> str:
    """Return the first line of the error, or ""."""
    try:
        with capture_output():
            compiled = compile(code, "<replay>", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
            if coroutine := eval(compiled, namespace):
                # The kernel's event loop is busy with the current cell.
                with ThreadPoolExecutor(1) as thread:
                    thread.submit(asyncio.run, coroutine).result()
    except Exception as error:
        return f"{type(error).__name__}: {error}".partition("\n")[0]
    return ""
