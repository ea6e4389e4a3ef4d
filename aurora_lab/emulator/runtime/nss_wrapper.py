"""Gives the server user a name if it has no passwd entry, as in a container with an arbitrary uid.

`initdb` and the single-user server exit if the user has no name. The preloaded library nss_wrapper provides one in
place of libc.
"""

import os
import pwd
from collections.abc import Mapping
from pathlib import Path

LIBRARY = "libnss_wrapper.so"
USER_NAME = "postgres"


def user_name_environment(lib_folder: Path, folder: Path, uid: int | None = None) -> Mapping[str, str]:
    """Return the variables with which PostgreSQL finds a name for `uid`, by default the current user's.

    They are empty if the user has a name, or if `lib_folder` lacks the library. The passwd and group files are
    written to `folder`.
    """
    uid = os.geteuid() if uid is None else uid
    if _has_passwd_entry(uid) or not (lib_folder / LIBRARY).exists():
        return {}
    passwd_file = folder / f"passwd-{uid}"
    group_file = folder / f"group-{uid}"
    passwd_file.write_text(f"{USER_NAME}:x:{uid}:{uid}::/:/bin/sh\n", encoding="utf-8")
    group_file.write_text(f"{USER_NAME}:x:{uid}:\n", encoding="utf-8")
    return {
        "LD_PRELOAD": str(lib_folder / LIBRARY),
        "NSS_WRAPPER_PASSWD": str(passwd_file),
        "NSS_WRAPPER_GROUP": str(group_file),
    }


def _has_passwd_entry(uid: int) -> bool:
    try:
        pwd.getpwuid(uid)
    except KeyError:
        return False
    return True
