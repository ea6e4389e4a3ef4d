"""What the server that hosts the console supplies."""

import secrets
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from flask import Request
from werkzeug.wrappers import Response


@dataclass(frozen=True, slots=True)
class NavEntry:
    label: str
    endpoint: str
    """A Flask endpoint whose rule starts with `/<region>/`. The view finds the Region in `flask.g.region`."""


@dataclass(frozen=True, slots=True)
class Host:
    authenticate: Callable[[Request], Response | None]
    """Runs before every request. It returns None to let it in, or else the response that refuses it.

    It must also check the Host header, because only the host knows the names under which it is reached.
    """
    navigation: Sequence[NavEntry] = ()
    scripts: Sequence[str] = ()
    """JavaScript modules that every page loads, as paths below the console's root. The host adds their routes."""
    stylesheets: Sequence[str] = ()
    secret: str = field(default_factory=secrets.token_hex, repr=False)
    """The source of the CSRF token. With a stable secret, open pages keep working after a restart."""
