"""The data directory that new Aurora MySQL volumes are copied from.

It is created once for each version, which takes about five seconds.
"""

import hashlib
import re
import secrets
from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path
from typing import Any

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.layout import read_json
from aurora_lab.emulator.dataplane.mysql import system_schema
from aurora_lab.emulator.dataplane.mysql.server_options import LOWER_CASE_TABLE_NAMES, build_server_options
from aurora_lab.emulator.dataplane.mysql.sessions import connect
from aurora_lab.emulator.dataplane.template import BaseTemplate
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime

TEMPLATE_FORMAT_VERSION = 2
"""Increment this when the template changes in a way that the other inputs of its digest don't reflect."""
ZONEINFO_FOLDER = Path("/usr/share/zoneinfo")
_INITIALIZE_OPTIONS = {"innodb-redo-log-capacity": "33554432", "innodb-buffer-pool-size": "64M"}
_SERVER_FILES = ("binlog.*", "mysqld.*", "ib_buffer_pool", "auto.cnf", "#ib_*_1.dblwr")
"""Files that belong to a server, not to its data."""


class MySqlTemplate(BaseTemplate):
    """The template of a version of Aurora MySQL."""

    runtime: MySqlRuntime
    lock_file_name = ".mysql.lock"

    def __init__(
        self, runtime: MySqlRuntime, folder: Path, version: str, *, lower_case: bool = False
    ) -> None:
        """`version` is the Aurora engine version."""
        super().__init__(runtime, folder)
        self.version = version
        self.lower_case = lower_case
        self._variables: dict[str, str] = {}

    def settings(self) -> list[dict[str, Any]]:
        """Return a fresh server's variables, as rows with `name` and `setting`."""
        if not self._variables:
            self._variables = read_json(self.ensure_data_dir().parent / "facts.json")["settings"]
        return [{"name": name, "setting": value} for name, value in self._variables.items()]

    def _folder_name(self) -> str:
        scripts = _load_users_script(), system_schema.load_system_sql(self.runtime.version())
        inputs = (str(TEMPLATE_FORMAT_VERSION), self.runtime.build_id(), str(self.lower_case), *scripts)
        digest = hashlib.sha256("\0".join(inputs).encode()).hexdigest()
        return f"mysql-{self.runtime.version()}-{digest[:12]}"

    def _create(self, target: Path) -> None:
        runtime = self.runtime
        temp_dir = self._new_temp_path(target)
        runtime.make_folder(temp_dir)
        data = temp_dir / "data"
        password = secrets.token_urlsafe(24)
        runtime.write(temp_dir / "users.sql", _load_users_script().replace("{password}", password))
        case = "1" if self.lower_case else "2" if is_case_insensitive(temp_dir / "users.sql") else "0"
        init_options = {"init-file": str(temp_dir / "users.sql"), LOWER_CASE_TABLE_NAMES: case}
        runtime.run_to_completion(
            data, **{"initialize-insecure": "ON", **init_options, **_INITIALIZE_OPTIONS}
        )
        (temp_dir / "users.sql").unlink()
        if case != "0":
            runtime.write(data / LOWER_CASE_TABLE_NAMES, case)
        tls = Path("server-cert.pem"), Path("server-key.pem")
        settings = build_server_options(
            {}, identifier="template", version=self.version, reader=False, name="template", tls=tls, data=data
        )
        server = runtime.start(ServerSpec("template", temp_dir, data, find_free_port(), settings))
        try:
            with connect(server.address, password, None) as connection, connection.cursor() as cursor:
                cursor.execute("SET sql_log_bin = 0")
                system_schema.install_schema(cursor, runtime.version())
                for statement in _time_zone_statements(runtime, self.folder):
                    cursor.execute(statement)
                cursor.execute("SHOW GLOBAL VARIABLES")
                metadata = {"settings": dict(cursor.fetchall())}
        finally:
            server.stop()
        for pattern in _SERVER_FILES:
            for file in data.glob(pattern):
                file.unlink()
        runtime.write(temp_dir / "facts.json", format_json(metadata))
        runtime.flush(temp_dir)
        temp_dir.rename(target)


def _time_zone_statements(runtime: MySqlRuntime, folder: Path) -> Iterator[str]:
    """Yield the statements that fill the time zone tables, or none if the system has no time zone files."""
    if not ZONEINFO_FOLDER.is_dir():
        return
    yield from ("USE mysql", "BEGIN")
    text = runtime.run_tool(folder, "mysql_tzinfo_to_sql", str(ZONEINFO_FOLDER))
    for zone in text.split("INSERT INTO time_zone (")[1:]:
        # Skip duplicate zones. Those under `right` differ only by leap seconds.
        if not re.search(r"VALUES \('(posix|right|posixrules|localtime)\b", zone):
            yield from filter(str.strip, f"INSERT INTO time_zone ({zone}".replace("COMMIT;", "").split(";\n"))
    yield "COMMIT"


def _load_users_script() -> str:
    """Return the statements that create Aurora's internal users."""
    return files("aurora_lab.emulator.dataplane.mysql").joinpath("users.sql").read_text(encoding="utf-8")


def is_case_insensitive(file: Path) -> bool:
    """Return whether the file system of an existing file is case-insensitive."""
    return file.with_name(file.name.swapcase()).exists()
