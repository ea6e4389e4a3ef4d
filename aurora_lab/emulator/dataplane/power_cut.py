"""Recovers a volume after the machine has restarted, from flushed files instead of an instance's folder.

Instances don't flush their files (`fsync=off`). If only processes die, nothing is lost, because the operating
system has what they wrote. After a power cut, a file may be intact, torn or outdated, and there is no way to tell
which. Only the storage nodes' WAL, the continuous backup and their state files are flushed. So after a reboot the first
writer is rebuilt from those, and the readers are copied from that writer.

    volume/boot.json    the id of the boot that wrote the instances' folders; its key `gone` means they date from
                        an earlier boot, and that no writer has opened the volume since
    NAME.old-…          the instances' earlier data; removed once the volume has been opened
"""

import logging
from pathlib import Path
from secrets import token_hex

from aurora_lab.emulator.dataplane.configuration import format_json
from aurora_lab.emulator.dataplane.layout import WriterState, read_json
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.runtime import processes

log = logging.getLogger(__name__)


def record_boot_id(servers: PostgreSqlServers, *, needs_rebuild: bool = False) -> None:
    """Record that the instances' folders were written during the machine's current boot."""
    value = {"boot": processes.boot_id(), "gone": needs_rebuild}
    servers.runtime.write(servers.layout.boot_file, format_json(value), flush=True)


def has_rebooted(servers: PostgreSqlServers) -> bool:
    """Return whether the machine has restarted since the instances' folders were written.

    Return False if the boot id is unknown.
    """
    recorded = read_json(servers.layout.boot_file).get("boot")
    current = processes.boot_id()
    return bool(recorded and current and recorded != current)


def invalidate_after_reboot(servers: PostgreSqlServers, nodes: StorageNodes, backup: WalArchiver) -> bool:
    """After a reboot, set the instances' data aside. Return whether the next writer must be rebuilt.

    Call it before the volume is opened. Restartable. If it raises NoReadQuorumError, nothing has changed.
    """
    layout = servers.layout
    if not nodes.synchronous_standby_names or not layout.volume.is_dir():
        return False  # An RDS instance has no storage nodes, and flushes its own files.
    if not has_rebooted(servers):
        needs_rebuild = bool(read_json(servers.layout.boot_file).get("gone"))
        if not layout.boot_file.exists():
            record_boot_id(servers)
        return needs_rebuild
    if not nodes.records.epoch():
        _recreate_seed(servers)
        record_boot_id(servers)
        return False
    nodes.require_read_quorum()
    nodes.stop()
    backup.archive_commits(None)
    if backup.archive.has_gap() or not Path(backup.archive.manifest().bases[-1].data).is_dir():
        # The volume was open for less than a second, so there is no backup to rebuild it from. Keep the instance's
        # files, which may be intact.
        log.warning("The machine has restarted, and %s has no base backup yet.", layout.folder)
        record_boot_id(servers)
        return False
    log.warning("The machine has restarted: recovering %s from its storage nodes' WAL.", layout.folder)
    for name in layout.instance_names():
        servers.kill(name)
    for folder in (layout.seed, *map(layout.data_dir, layout.instance_names())):
        if folder.exists():
            folder.rename(folder.with_name(f"{folder.name}.old-{token_hex(4)}"))
    layout.set_writer_state(WriterState())
    record_boot_id(servers, needs_rebuild=True)
    return True


def remove_invalidated_data(servers: PostgreSqlServers) -> None:
    """Remove the instances' earlier data once the volume has been opened.

    Call this while `writer.json` still records the promotion, so that the removal is retried after a crash.
    """
    if not read_json(servers.layout.boot_file).get("gone"):
        return
    record_boot_id(servers)
    for parent in (servers.layout.volume, servers.layout.instances):
        for folder in parent.glob("*.old-*"):
            servers.runtime.remove_tree(folder)


def reset_secondary_after_reboot(servers: PostgreSqlServers) -> None:
    """After a reboot, remove the data of a secondary cluster's instances, so that they are copied again."""
    if has_rebooted(servers):
        for name in servers.layout.instance_names():
            servers.kill_and_remove_data(name)
    elif servers.layout.boot_file.exists():
        return
    record_boot_id(servers)


def _recreate_seed(servers: PostgreSqlServers) -> None:
    """Copy the template again for a volume that no writer has opened.

    A restored volume is left alone, because its files were flushed.
    """
    layout = servers.layout
    bootstrap = servers.layout.bootstrap_record()
    if bootstrap is None or not bootstrap.first_segment or not bootstrap.template.is_dir():
        return
    temp_dir = layout.temp_path(layout.seed)
    servers.runtime.copy_tree(bootstrap.template, temp_dir)
    servers.remove_data_dir(layout.seed)
    temp_dir.rename(layout.seed)
