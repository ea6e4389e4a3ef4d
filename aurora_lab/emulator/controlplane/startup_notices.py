"""Notices for the user that come up while a region opens its stored data. The next `aurora-lab start` prints them.

Each is printed once. They are kept in a file until then, because a notebook may have started the region instead of the
CLI.
"""

from aurora_lab.common.home import Home

NOTICES_FILE = "region.notices"


def add_startup_notice(home: Home, message: str) -> None:
    with (home.folder / NOTICES_FILE).open("a", encoding="utf-8") as file:
        file.write(f"{message}\n")


def pop_startup_notices(home: Home) -> list[str]:
    """Remove and return the distinct notices of all Regions of a home."""
    notices: list[str] = []
    for file in (*home.folder.glob(NOTICES_FILE), *home.regions_folder.glob(f"*/{NOTICES_FILE}")):
        notices += file.read_text(encoding="utf-8").splitlines()
        file.unlink(missing_ok=True)
    return list(dict.fromkeys(notices))
