"""The class's sign-in: its password admits anyone under a new name, which then belongs to that browser.

JupyterHub's usual authenticators either let a shared password into every account, or have no shared password.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from jupyterhub.authenticators.shared import SharedPasswordAuthenticator  # type: ignore[import-untyped]
from tornado.web import HTTPError
from traitlets import Unicode

from aurora_lab.common.learner_folders import record_typed_name
from aurora_lab.workshop.store import CODE_FILE, REPORTS_FOLDER

COOKIE_DAYS = 365
CODE_SECONDS = 3600
MAX_NAME_BYTES = 60
NAME_TAKEN = (
    "That name is taken. Choose another, for example with your last name. If it is yours and you have changed "
    "browsers, ask your teacher for a sign-in code, and enter that as the password."
)
INVALID_NAME = "Choose a name of up to 60 characters that starts with a letter or a digit, and has no slash."


class ClassAuthenticator(SharedPasswordAuthenticator):  # type: ignore[misc]
    folder = Unicode(help="The folder of the class service.").tag(config=True)

    async def authenticate(self, handler: Any, data: dict[str, str]) -> dict[str, Any] | None:
        name = self.normalize_username(data["username"])
        # The base class can only compare ASCII.
        user: dict[str, Any] | None = (
            await super().authenticate(handler, data) if data["password"].isascii() else None
        )
        if name in self.admin_users:
            return user
        account = Path(self.folder, REPORTS_FOLDER, name)
        cookie = f"aurora-lab-{hashlib.sha256(name.encode()).hexdigest()[:16]}"
        if self.validate_username(name) and _use_code(account / CODE_FILE, data["password"]):
            user = {"name": name, "admin": False, "groups": []}
        elif user is None:
            return None
        elif not handler.get_signed_cookie(cookie, max_age_days=COOKIE_DAYS):
            self._claim(handler, data["username"], account)
        # With this path, the cookie never reaches a learner's server.
        handler.set_signed_cookie(cookie, "1", COOKIE_DAYS, path=handler.settings["login_url"], httponly=True)
        return user

    def _claim(self, handler: Any, typed_name: str, account: Path) -> None:
        """Reserve a new name, or raise HTTPError. It doesn't await, so two sign-ins can't both succeed."""
        name = self.normalize_username(typed_name)
        # An account of an earlier release may have no folder. One that an administrator has added has no activity.
        is_used = getattr(handler.find_user(name), "last_activity", None)
        is_valid = name[:1].isalnum() and name.isprintable() and len(name.encode()) <= MAX_NAME_BYTES
        if not is_used and (not is_valid or {"/", "\\"} & set(name)):
            raise HTTPError(403, INVALID_NAME)
        if is_used or account.exists():
            raise HTTPError(403, NAME_TAKEN)
        account.mkdir(parents=True)
        record_typed_name(account.parent, typed_name)


def _use_code(path: Path, password: str) -> bool:
    with suppress(OSError, ValueError):
        is_fresh = time.time() - path.stat().st_mtime < CODE_SECONDS
        if is_fresh and secrets.compare_digest(path.read_bytes(), password.strip().lower().encode()):
            path.unlink()
            return True
    return False
