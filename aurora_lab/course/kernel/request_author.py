"""Marks the AWS requests of a lesson's own cells, so that the region knows what the lesson has made."""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from botocore import handlers

from aurora_lab.common.home import APP_ID_VARIABLE, LESSON_APP_ID_PREFIX
from aurora_lab.common.type_aliases import Environment

_LESSON_APP_ID = re.compile(rf" ?app/{LESSON_APP_ID_PREFIX}\d\d")


def lesson_environment(lesson: str) -> Environment:
    return {APP_ID_VARIABLE: LESSON_APP_ID_PREFIX + lesson}


def install_request_hook() -> None:
    """Make new boto3 sessions read APP_ID_VARIABLE at each request.

    By default, a client reads it only once. But learners also use the lesson's clients in their own cells.
    """
    hook: Any = ("before-send", _mark_request)
    if hook not in handlers.BUILTIN_HANDLERS:
        handlers.BUILTIN_HANDLERS.append(hook)


@contextmanager
def attributed_to(lesson: str) -> Iterator[None]:
    before = os.environ.get(APP_ID_VARIABLE)
    os.environ.update(lesson_environment(lesson))
    try:
        yield
    finally:
        os.environ.pop(APP_ID_VARIABLE, None)
        if before is not None:
            os.environ[APP_ID_VARIABLE] = before


def _mark_request(request: Any, **_: object) -> None:
    agent = request.headers.get("User-Agent", "")
    agent = _LESSON_APP_ID.sub("", agent.decode() if isinstance(agent, bytes) else agent)
    app_id = os.environ.get(APP_ID_VARIABLE, "")
    request.headers["User-Agent"] = (
        f"{agent} app/{app_id}" if app_id.startswith(LESSON_APP_ID_PREFIX) else agent
    )
