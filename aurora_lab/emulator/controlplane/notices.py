"""What a region has to say about stored data when it opens. The next `aurora-lab start` prints it, once.

A file keeps it until then, because a notebook may be the one that starts the region.
"""

from __future__ import annotations

from aurora_lab.emulator.controlplane.home import Home

FILE = "notices.txt"


def add_notice(home: Home, message: str) -> None:
    with (home.folder / FILE).open("a", encoding="utf-8") as file:
        file.write(f"{message}\n")


def take_notices(home: Home) -> list[str]:
    """The notices of all of a home's Regions, which are removed."""
    notices: list[str] = []
    for file in (*home.folder.glob(FILE), *home.regions.glob(f"*/{FILE}")):
        notices += file.read_text(encoding="utf-8").splitlines()
        file.unlink(missing_ok=True)
    return list(dict.fromkeys(notices))
