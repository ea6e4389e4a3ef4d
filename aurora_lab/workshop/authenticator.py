"""The class's sign-in: its password admits anyone under a new name, which then belongs to that browser.

JupyterHub's usual authenticators either let a shared password into every account, or have no shared password.
"""

import asyncio
import hashlib
import os
import secrets
import time
import unicodedata
from contextlib import suppress
from pathlib import Path
from typing import Any

from jupyterhub.authenticators.shared import SharedPasswordAuthenticator  # type: ignore[import-untyped]
from jupyterhub.utils import get_browser_protocol  # type: ignore[import-untyped]
from tornado.web import HTTPError, create_signed_value, decode_signed_value
from traitlets import Unicode

from aurora_lab.common.learner_folders import record_typed_name
from aurora_lab.workshop.store import CODE_FILE, REPORTS_FOLDER, read_cookie_secret

COOKIE_DAYS = 365
CODE_SECONDS = 3600
MAX_NAME_LENGTH = 60
"""In UTF-8, it still fits a file name."""
FREE_GUESSES = 10
MAX_DELAY_SECONDS = 15
NAME_TAKEN = (
    "That name is taken. Choose another, for example with your last name. If it is yours and you have changed "
    "browsers, ask your teacher for a sign-in code, and enter that as the password."
)
WRONG_PASSWORD = "That isn't the class's password, or a current sign-in code. Keep your name, and try again."
WRONG_TEACHERS_PASSWORD = (
    "That name is the teacher's, and has a password of its own. As a learner, use your name."
)
INVALID_NAME = "Choose a name of up to 60 characters that starts with a letter or a digit, and has no slash."


class ClassAuthenticator(SharedPasswordAuthenticator):  # type: ignore[misc]
    folder = Unicode(help="The folder of the class service.").tag(config=True)
    _backlog_ends_at = 0.0

    async def authenticate(self, handler: Any, data: dict[str, str]) -> dict[str, Any]:
        """Raise HTTPError with a message for the form, or return the user.

        The base class only supplies the settings. In JupyterHub 5.5.0, it admits `Teacher` with the class's password.
        """
        name = self.normalize_username(data["username"])
        password = data["password"]
        if name in map(self.normalize_username, self.admin_users):
            if not _matches(
                password, self.admin_password
            ):  # It is too long to guess, so the teacher never waits.
                await self._throttle(is_wrong=True)
                raise HTTPError(403, WRONG_TEACHERS_PASSWORD)
            return {"name": name, "admin": True, "groups": []}
        account = Path(self.folder, REPORTS_FOLDER, name)
        cookie = f"aurora-lab-{hashlib.sha256(name.encode()).hexdigest()[:16]}"
        groups_by_password = {self.user_password: [], **getattr(self, "password_groups", {})}
        groups = next(
            (names for known, names in groups_by_password.items() if _matches(password, known)), None
        )
        has_code = self.validate_username(name) and _use_code(account / CODE_FILE, password)
        has_cookie = self._has_cookie(handler, cookie)
        is_wrong = groups is None and not has_code
        if is_wrong or not has_cookie:
            await self._throttle(is_wrong=is_wrong)
        if is_wrong:
            raise HTTPError(403, WRONG_PASSWORD)
        if not (has_code or has_cookie):
            self._claim(handler, data["username"], account)
        self._set_cookie(handler, cookie)
        return {"name": name, "admin": False, "groups": groups or []}

    async def _throttle(self, *, is_wrong: bool) -> None:
        """Past FREE_GUESSES, each wrong password adds a second to a backlog, for which every attempt waits.

        A guesser can change names, cookies and headers, and shares an address with the room. So nobody is refused, and
        a right password waits, too: a guesser would otherwise take any delay for a no.
        """
        now = time.monotonic()
        backlog = max(self._backlog_ends_at - now, 0)
        self._backlog_ends_at = now + min(backlog + is_wrong, FREE_GUESSES + MAX_DELAY_SECONDS)
        await asyncio.sleep(max(backlog - FREE_GUESSES, 0))

    def _has_cookie(self, handler: Any, cookie: str) -> bool:
        """Accept the class's secret and the hub's. A new installation of the Helm chart replaces the hub's."""
        keys = (read_cookie_secret(Path(self.folder)), handler.settings["cookie_secret"])
        return any(decode_signed_value(key, cookie, handler.get_cookie(cookie), COOKIE_DAYS) for key in keys)

    def _set_cookie(self, handler: Any, cookie: str) -> None:
        public_url = handler.settings.get("public_url")
        scheme = public_url.scheme if public_url else get_browser_protocol(handler.request)
        handler.set_cookie(
            cookie,
            create_signed_value(read_cookie_secret(Path(self.folder)), cookie, "1"),
            expires_days=COOKIE_DAYS,
            path=handler.settings["login_url"],  # With this path, it never reaches a learner's server.
            httponly=True,
            secure=scheme == "https",
        )

    def _claim(self, handler: Any, typed_name: str, account: Path) -> None:
        """Reserve a new name, or raise HTTPError. It doesn't await, so two sign-ins can't both succeed."""
        name = self.normalize_username(typed_name)
        # A used account may have no folder. One that an administrator has added has no activity.
        is_used = getattr(handler.find_user(name), "last_activity", None)
        is_valid = name[:1].isalnum() and name.isprintable() and len(name) <= MAX_NAME_LENGTH
        if not is_used and (not is_valid or {"/", "\\"} & set(name)):
            raise HTTPError(403, INVALID_NAME)
        if is_used or account.exists():
            raise HTTPError(403, NAME_TAKEN)
        account.mkdir(parents=True)
        os.chown(account, account.parent.stat().st_uid, -1)  # The class service may run as the teacher.
        record_typed_name(account.parent, typed_name)


def _matches(typed: str, password: str | None) -> bool:
    """Keyboards differ in whether an accent is a character of its own."""
    first, second = (unicodedata.normalize("NFC", text or "").encode() for text in (typed, password))
    return bool(password) and secrets.compare_digest(first, second)


def _use_code(path: Path, password: str) -> bool:
    with suppress(OSError, ValueError):
        is_fresh = time.time() - path.stat().st_mtime < CODE_SECONDS
        if is_fresh and secrets.compare_digest(path.read_bytes(), password.strip().lower().encode()):
            path.unlink()
            return True
    return False
