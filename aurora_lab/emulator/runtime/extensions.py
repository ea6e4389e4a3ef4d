"""Patches the lab's copy of PostgreSQL so that it offers Aurora's extensions. Installed files never change.

If an extension's control file says `trusted`, any user who may create objects in a database may create the extension,
and its objects belong to the bootstrap superuser. PostgreSQL marks some extensions that way. Aurora lets members of
`rds_superuser` create more, so this module marks those too.

Some of these extensions reserve functions for superusers, which `rds_superuser` may use on Aurora. So the grants are
appended to each extension's script, where pg_dump treats them as part of the extension.

To make `pg_available_extensions` match Aurora's, missing extensions are added if SQL can replace them (the folder
`extension`), and those that Aurora doesn't offer are removed. Finally, the library `rdsutils` is installed, together
with the control files of PostGIS (see `postgis.py`).
"""

import hashlib
import re
from pathlib import Path

from aurora_lab.emulator.runtime import postgis, rdsutils, shims
from aurora_lab.emulator.runtime.package_cache import copy_next_to

PATCH_VERSION = 4
"""Increment when this module patches the copy differently, but not when only the added files change."""
TRUSTED_EXTENSIONS = (
    *(
        "amcheck",
        "autoinc",
        "bloom",
        "dblink",
        "dict_xsyn",
        "earthdistance",
        "insert_username",
        "moddatetime",
    ),
    *("pg_buffercache", "pg_freespacemap", "pg_prewarm", "pg_stat_statements", "pg_visibility", "pgrowlocks"),
    *("pgstattuple", "postgres_fdw", "refint", "sslinfo", "vector"),
)
"""Extensions that Aurora offers, and stock PostgreSQL reserves for superusers."""
REMOVED_EXTENSIONS = re.compile(
    r"adminpack|file_fdw|intagg|old_snapshot|pageinspect|pg_surgery|pg_walinspect|xml2|.*pl(python|perl|tcl).*"
)
"""Extensions that Aurora doesn't offer, or that need a language that is missing here."""
SQL_EXTENSIONS_FOLDER = Path(__file__).with_name("extension")
"""Replacements in SQL for extensions that the binaries may lack."""
GRANTS_FILE = Path(__file__).with_name("extension_grants.sql")
"""SQL that is appended to each script of the extension `{name}`."""


def patch_fingerprint(major: int) -> str:
    """Return an identifier of the patches. When it changes, a new copy of PostgreSQL is needed."""
    library = rdsutils.find_compiled_library(major)
    added = [*sorted(SQL_EXTENSIONS_FOLDER.iterdir()), *([library] if library else [])]
    added += shims.compiled_libraries().values()
    contents = [*(file.read_bytes() for file in added), postgis.POSTGIS_VERSIONS.get(major, "").encode()]
    digest = hashlib.sha256(b"\0".join(contents)).hexdigest()
    return f"{PATCH_VERSION}-{digest[:8]}"


def patch_extensions(tree: Path, major: int) -> None:
    """Patch the PostgreSQL in `tree` so that a master user can create Aurora's extensions, and no others."""
    grants = GRANTS_FILE.read_text(encoding="utf-8")
    controls = list(tree.rglob("extension/*.control"))
    for control in controls:
        if control.stem in TRUSTED_EXTENSIONS:
            _append_text(control, "\n# Added by aurora-lab, in its own copy.\ntrusted = true\n")
            for script in control.parent.glob(f"{control.stem}--*.sql"):
                _append_text(script, grants.replace("{name}", control.stem))
        if REMOVED_EXTENSIONS.fullmatch(control.stem):
            control.unlink()
    for control in SQL_EXTENSIONS_FOLDER.glob("*.control"):
        if control.name not in {existing.name for existing in controls}:
            copy_next_to(tree, "plpgsql.control", SQL_EXTENSIONS_FOLDER.glob(f"{control.stem}[.-]*"))
    if (library := rdsutils.find_compiled_library(major)) is not None:
        copy_next_to(tree, "plpgsql.so", [library], f"{rdsutils.NAME}.so")
    if library and major in rdsutils.MAJORS:
        postgis.write_placeholder_controls(tree, major)
    else:
        shims.install_placeholders(tree, major, (*shims.AURORA_EXTENSIONS, *postgis.EXTENSIONS))
    shims.install_libraries(tree)


def _append_text(file: Path, text: str) -> None:
    with file.open("a", encoding="utf-8") as stream:
        stream.write(text)
