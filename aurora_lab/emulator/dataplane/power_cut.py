"""Opens the volume after the machine itself has failed: from flushed files, not from an instance's folder.

Instances don't flush their files (`fsync=off`). If only processes die, nothing is lost: the operating system
has what they wrote. If the machine loses its power, a file may be whole, torn or old, and no check can tell.
The flushed files are the storage nodes' log, the backup's bases and log, and the small files about them. So
after a restart of the machine, the first writer is made from these files, and the readers from that writer.

    volume/boot.json    the machine's boot in which the instances' folders were written; `gone`: they were of
                        an earlier boot, and no writer has opened the volume since
    NAME.old-…          the instances' earlier data; removed when the volume has been opened
"""

from __future__ import annotations

import json
import logging
from pathlib import Path
from secrets import token_hex

from aurora_lab.emulator.dataplane.backup import Backup
from aurora_lab.emulator.dataplane.configuration import as_json
from aurora_lab.emulator.dataplane.layout import Writership
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.runtime import processes

log = logging.getLogger(__name__)


def note(servers: Servers, *, gone: bool = False) -> None:
    """Record the machine's present boot as the one in which the folders were written."""
    value = {"boot": processes.boot_id(), "gone": gone}
    servers.runtime.write(servers.layout.boot, as_json(value), flush=True)


def outlived(servers: Servers) -> bool:
    """Whether the machine was restarted since the instances' folders were written.

    False if that is unknown: a volume of an earlier release is used as it is, once.
    """
    known, now = _known(servers).get("boot"), processes.boot_id()
    return bool(known and now and known != now)


def must_rebuild(servers: Servers, nodes: StorageNodes, backup: Backup) -> bool:
    """Whether the next writer has to be made from the volume. Then no instance has any data.

    Call it before the volume is opened. Restartable. Raises NoReadQuorumError, and then nothing has changed.
    """
    layout = servers.layout
    if not nodes.synchronous or not layout.volume.is_dir():
        return False  # An RDS DB instance has no volume.
    if not outlived(servers):
        gone = bool(_known(servers).get("gone"))
        if not layout.boot.exists():
            note(servers)
        return gone
    if not nodes.records.epoch():
        _renew_seed(servers)
        note(servers)
        return False
    nodes.require_read_quorum()
    nodes.stop()
    backup.take(None)
    if backup.archive.gap() or not Path(backup.archive.contents().bases[-1].data).is_dir():
        # The volume was opened less than a second earlier: it has only its own files, which may be whole.
        log.warning("The machine has failed, and the backup of %s has no base yet.", layout.folder)
        note(servers)
        return False
    log.warning("The machine was started again: %s is opened from its storage nodes' log.", layout.folder)
    for name in layout.names():
        servers.kill(name)
    for folder in (layout.seed, *map(layout.data, layout.names())):
        if folder.exists():
            folder.rename(folder.with_name(f"{folder.name}.old-{token_hex(4)}"))
    layout.set_writership(Writership())
    note(servers, gone=True)
    return True


def settle(servers: Servers) -> None:
    """Remove the instances' earlier data once the volume has been opened.

    Call it while `writer.json` still records the promotion, so that a restart repeats it.
    """
    if not _known(servers).get("gone"):
        return
    note(servers)
    for parent in (servers.layout.volume, servers.layout.instances):
        for folder in parent.glob("*.old-*"):
            servers.runtime.remove_tree(folder)


def forget_copies(servers: Servers) -> None:
    """Remove a secondary cluster's instances from an earlier boot of the machine: they are copied again."""
    if outlived(servers):
        for name in servers.layout.names():
            servers.kill(name)
            servers.discard(servers.layout.data(name))
    elif servers.layout.boot.exists():
        return
    note(servers)


def _renew_seed(servers: Servers) -> None:
    """Copy the template again for a volume that no writer has opened. A restored volume has been flushed."""
    layout, birth = servers.layout, servers.layout.birth()
    if birth is None or not birth.first_log or not birth.template.is_dir():
        return
    copying = layout.new(layout.seed)
    servers.runtime.copy_tree(birth.template, copying)
    servers.discard(layout.seed)
    copying.rename(layout.seed)


def _known(servers: Servers) -> dict[str, object]:
    try:
        found: dict[str, object] = json.loads(servers.layout.boot.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return {}
    return found
