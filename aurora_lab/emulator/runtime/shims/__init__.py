"""Additions to the lab's copy of PostgreSQL that, unlike `rdsutils`, work with every major version.

The C files describe their libraries. Those for Linux are checked in next to them, and `runtime/rebuild.py` rebuilds
them. Other systems run without them.
"""

import platform
import sys
from pathlib import Path

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.runtime.package_cache import copy_next_to

FOLDER = Path(__file__).parent
LIBRARY_NAMES = ("host_lists", "missing_plugin", "resolver")
INSTALLED_RESOLVER = "aurora-lab-resolver.so"

_EXTENSIONS = """apg_plan_mgmt aurora_stat_utils aws_commons aws_lambda aws_ml aws_s3 bool_plperl flow_control h3
    h3_postgis hll hstore_plperl hypopg ip4r jsonb_plperl log_fdw mysql_fdw oracle_fdw orafce pg_ad_mapping pg_bigm
    pg_cron pg_hint_plan pg_partman pg_proctab pg_repack pg_similarity pg_tle pgaudit pglogical pgrouting pgtap
    plcoffee plls plperl plprofiler pltcl plv8 prefix rdkit rds_tools tds_fdw uuid-ossp vector"""
AURORA_EXTENSIONS = tuple(_EXTENSIONS.split())
"""Aurora's extensions that a build of PostgreSQL may lack. `rdsutils.c` has the same list."""
PLACEHOLDER_CONTROL = "comment = 'missing in this local region'\ndefault_version = '0'\ntrusted = true\n"
"""`functions.sql` leaves extensions with this comment out of `pg_available_extensions`."""
PLACEHOLDER_SCRIPT = """DO $$ BEGIN
    RAISE feature_not_supported USING
        MESSAGE = 'extension "{name}": on Aurora, yes; here, no',
        DETAIL = 'Aurora PostgreSQL offers this extension. The lab''s PostgreSQL {major} does not have it.',
        HINT = 'SELECT name FROM pg_available_extensions shows those that are here.';
END $$;
"""


def compiled_libraries() -> dict[str, Path]:
    """Return the libraries for this platform, by name."""
    files = {
        name: FOLDER / f"{name}-{sys.platform}-{platform.machine().lower()}.so" for name in LIBRARY_NAMES
    }
    return {name: file for name, file in files.items() if file.is_file()}


def install_libraries(tree: Path) -> None:
    libraries = compiled_libraries()
    if not libraries:
        return
    copy_next_to(tree, "plpgsql.so", [libraries["resolver"]], INSTALLED_RESOLVER)
    if not any(tree.rglob("wal2json.so")):
        copy_next_to(tree, "plpgsql.so", [libraries["missing_plugin"]], "wal2json.so")


def install_placeholders(tree: Path, major: int, names: tuple[str, ...]) -> None:
    """Install stubs for missing extensions, so that CREATE EXTENSION reports a lab limit, as `rdsutils` would."""
    for sibling in list(tree.rglob("plpgsql.control")):
        for name in names:
            if sibling.with_name(f"{name}.control").exists():
                continue
            script = PLACEHOLDER_SCRIPT.format(name=name, major=major)
            for file_name, text in ((f"{name}.control", PLACEHOLDER_CONTROL), (f"{name}--0.sql", script)):
                sibling.with_name(file_name).write_text(text, encoding="utf-8")
                sibling.with_name(file_name).chmod(0o644)


def with_resolver(environment: Environment, lib_folder: Path) -> dict[str, str]:
    """Return a server's environment with the resolver preloaded, if it is installed."""
    installed = [
        str(file)
        for file in (lib_folder / INSTALLED_RESOLVER, lib_folder / "postgresql" / INSTALLED_RESOLVER)
        # LD_PRELOAD can't escape its separators.
        if file.is_file() and not set(str(file)) & set(": ")
    ]
    preloaded = ":".join(filter(None, (*installed, environment.get("LD_PRELOAD"))))
    return {**environment, "LD_PRELOAD": preloaded} if installed else dict(environment)
