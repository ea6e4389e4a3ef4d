"""Migrates a hub's folder of release cd228cc9 or earlier, in which every learner ran as the teacher.

Learners could read the teacher's password and the hub's keys, so nothing that was obtained with them stays valid.
The homes are migrated at each learner's next sign-in: see `accounts.py`.
"""

import shutil
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

import psutil

from aurora_lab.workshop.spawner import LOGS_FOLDER

STOP_TIMEOUT_SECONDS = 120
REVOKE_ACCESS = """
    BEGIN;
    DELETE FROM api_tokens;
    DELETE FROM oauth_codes;
    -- The hub makes the configured users its administrators again.
    UPDATE users SET admin = 0;
    DELETE FROM user_role_map WHERE role_id IN (SELECT id FROM roles WHERE name != 'user');
    COMMIT;
"""


def migrate_shared_user_folder(folder: Path) -> bool:
    """Return whether the folder needed it. Restartable: only a migrated or new folder has the one for logs."""
    is_old = (folder / "learners").is_dir() and not (folder / LOGS_FOLDER).is_dir()
    if is_old:
        _stop_servers((folder / "learners").resolve())
        if (database := folder / "jupyterhub.sqlite").exists():
            with closing(sqlite3.connect(database)) as connection:
                connection.executescript(REVOKE_ACCESS)
        for name in ("teacher-password", "jupyterhub_cookie_secret"):
            (folder / name).unlink(missing_ok=True)
        with suppress(FileNotFoundError):
            shutil.rmtree(folder / "jupyterhub_token_keys")
    (folder / LOGS_FOLDER).mkdir(exist_ok=True)
    return is_old


def _stop_servers(learners: Path) -> None:
    """Stop the JupyterLabs and regions that have outlived their hub. They run as the teacher."""
    servers = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            is_lab = any(word.startswith("aurora_lab.") for word in process.cmdline())
            if is_lab and Path(process.cwd()).is_relative_to(learners):
                process.terminate()
                servers.append(process)
    psutil.wait_procs(servers, STOP_TIMEOUT_SECONDS)
