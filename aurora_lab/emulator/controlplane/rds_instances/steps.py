"""The steps that a worker takes for an RDS DB instance, its standby and its read replicas.

As with clusters, the transitional status and the records in the document say what is to be done, and each
step can be repeated. Each pass does the first step in the table that applies:

    an instance's status     what is done
    deleting                 wait for its last snapshot; make its replicas
                             independent; then remove it                              → gone
    creating                 source: make or restore its data, then its standby;
                             replica: copy the data                                   → available
    rebooting                with the record of a failover: promote the standby;
                             else stop, start again with its parameters               → available
    modifying                become independent; set the password; add or remove
                             the standby; restart if necessary                        → available
    stopping / starting      stop (after its last snapshot) or start its servers      → stopped / available

    condition                what is done
    primary died or hangs    promote a standby that every commit waited for;
                             without one, restart the primary in place
    its AZ is down           promote such a standby, or wait until the AZ is back
    standby died or hangs    commits stop waiting for it until it has been rebuilt
    replica died             start it again
    primary has changed      its replicas follow the new one
    parameters changed       write them and reload
    maintenance window open  apply the pending values                                 → modifying

The standby and the replicas are made in the background, so that neither delays a failover.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any, Unpack

from aurora_lab.emulator.controlplane.clusters.maintenance import is_open
from aurora_lab.emulator.controlplane.clusters.steps import PATIENCE_SECONDS
from aurora_lab.emulator.controlplane.controllers.troubles import explain
from aurora_lab.emulator.controlplane.controllers.worker import end_step
from aurora_lab.emulator.controlplane.parameters.effects import group_values
from aurora_lab.emulator.controlplane.rds_instances.documents import new_server
from aurora_lab.emulator.controlplane.rds_instances.modifications import apply_in_window
from aurora_lab.emulator.controlplane.rds_instances.notices import end_changes, notify
from aurora_lab.emulator.controlplane.rds_instances.snapshots import DatabaseSnapshots
from aurora_lab.emulator.controlplane.rds_instances.worker import (
    NO_CLUSTER,
    DatabaseWorker,
    Family,
    export_moment,
    restores_folder,
)
from aurora_lab.emulator.controlplane.resources.documents import (
    INSTANCE,
    INSTANCE_PARAMETERS,
    INSTANCE_SNAPSHOT,
    TAGS,
    Instance,
    InstancePrivate,
    replicas_of,
    server_of,
    servers_of,
    source_of,
    zone_of_server,
)
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState, outages
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import (
    InstanceSpec,
    MasterUser,
    NotReachableError,
    ParameterError,
    RestoreSource,
)
from aurora_lab.emulator.runtime.base import ServerStartError
from aurora_lab.emulator.runtime.cancellation import cancel_when

# Parameters of RDS DB instances: writes the values of their DB parameter groups for their servers.

log = logging.getLogger(__name__)
MAX_STOPPED = timedelta(days=7)
"""Lab time after which a stopped instance starts by itself, as a cluster does (FACTS 4.18)."""
Step = Callable[[DatabaseWorker, Instance], bool]


def next_database_step(worker: DatabaseWorker, family: Family) -> bool:
    """Do the first step that the family's documents and servers require."""
    steps: dict[str, Step] = {
        "deleting": _delete,
        "creating": _create,
        "rebooting": _reboot,
        "modifying": _modify,
        "stopping": _stop,
        "stopped": _start_again_when_due,
        "starting": _start,
        "available": _keep,
    }
    # The deletion of an instance must not wait for another one that can't start.
    members = sorted(family, key=lambda item: item["DBInstanceStatus"] != "deleting")
    for member in members:
        step = steps.get(member["DBInstanceStatus"])
        if step is not None and step(worker, member):
            return True
    return apply_parameters(worker, members)


# Creation and deletion.


def _create(worker: DatabaseWorker, member: Instance) -> bool:
    """Create an instance. If that keeps failing, it is given up, and an event says why."""
    try:
        return _made(worker, member)
    except Exception as error:
        if _is_deleting(worker, member):
            return True
        if worker.troubles.lasting() < PATIENCE_SECONDS:
            raise
        name, why = member["DBInstanceIdentifier"], explain(error, "Its server").rstrip(".")
        notify(worker.region, "RDS-EVENT-0035", name, state="failed", message=why)
        settled(worker, member, "failed")
        return True


def _is_deleting(worker: DatabaseWorker, member: Instance) -> bool:
    return reread(worker, member)["DBInstanceStatus"] == "deleting"


def _made(worker: DatabaseWorker, member: Instance) -> bool:
    server = server_of(member)
    if source_of(member) is not None:
        return worker.background.start(server, lambda: _created_replica(worker, member))
    try:
        with cancel_when(partial(_is_deleting, worker, member), worker.plane.abort_operation):
            make_volume(worker, member)
    except BackupError as error:
        if _is_deleting(worker, member):
            return True
        worker.tell(f"The DB instance could not be restored: {error}", "failure")
        settled(worker, member, "incompatible-restore")
        return True
    if not worker.plane.is_running(server):
        worker.database.set_synchronous_standby(server, None)
    start_primary(worker, member)
    worker.database.drop_aurora_functions(server)
    if member["_lab"]["standby"]:
        make_standby(worker, reread(worker, member))
    worker.retain_wal(member)
    restored(worker, member)
    _settled(worker, member, "RDS-EVENT-0005")
    return True


def _created_replica(worker: DatabaseWorker, member: Instance) -> None:
    if lead_replica(worker, member):
        notify(worker.region, "RDS-EVENT-0046", member["DBInstanceIdentifier"])
        _settled(worker, member, "RDS-EVENT-0005")


def _settled(
    worker: DatabaseWorker, member: Instance, event: str, status: str = "available", **fields: object
) -> None:
    """End a step and add its event, which a client that sees the status finds, too."""
    with worker.region.store.transaction():
        settled(worker, member, status, **fields)
        notify(worker.region, event, member["DBInstanceIdentifier"])


def _delete(worker: DatabaseWorker, member: Instance) -> bool:
    region, identifier = worker.region, member["DBInstanceIdentifier"]
    if awaits_snapshot(worker, member):
        return False
    if lacks_snapshot(worker, member):
        return True
    replicas = replicas_of(region.store, identifier)
    for replica in replicas:
        # If a source is deleted, its replicas become independent.
        if replica["DBInstanceStatus"] not in ("deleting", "creating"):
            part(worker, replica)
            return True
    if replicas or (source_of(member) is None and worker.backup.archive.is_needed_for_restore()):
        return False
    for server in servers_of(member):
        worker.set_serving(server, False)
        worker.end_beside(server, server)
        worker.started.discard(server)
        if source_of(member) is not None:
            worker.plane.remove(server, keep_volume=False)
    if source_of(member) is None:
        worker.end_beside("backup", None)
        worker.background.wait()
        worker.plane.delete()
        region.runtime.remove_tree(restores_folder(region, worker.resource_id))
        worker.backup.archive.delete()
        region.part(DatabaseSnapshots).forget_automated(member["DbiResourceId"])
    with region.store.transaction():
        region.store.delete(INSTANCE, identifier)
        region.store.delete(TAGS, member["DBInstanceArn"])
    region.publish_changes()
    notify(region, "RDS-EVENT-0003", identifier)
    return True


def _reboot(worker: DatabaseWorker, member: Instance) -> bool:
    if member["_lab"]["failover"]:
        return _fail_over(worker, member)
    identifier = member["DBInstanceIdentifier"]
    if member["_lab"].get("restart"):
        stop_servers(worker, member)
        notify(worker.region, "RDS-EVENT-0004", identifier)
        note(worker, member, restart=False)
    start_all(worker, member)
    _settled(worker, member, "RDS-EVENT-0006")
    return True


def _modify(worker: DatabaseWorker, member: Instance) -> bool:
    private = member["_lab"]
    if private.get("promote"):
        part(worker, member)
        return True
    if (password := private.get("new_password")) is not None:
        worker.plane.set_password(server_of(member), member["MasterUsername"], password)
        note(worker, member, master_password=password, new_password=None)
        worker.change_instance(member, PendingModifiedValues=_without_password(worker, member))
        notify(worker.region, "RDS-EVENT-0016", member["DBInstanceIdentifier"])
    if private.get("restart"):
        stop_servers(worker, member)
        note(worker, member, restart=False)
    if member["MultiAZ"] and not private["standby"]:
        note(worker, member, standby=new_server(worker.region))
    elif not member["MultiAZ"] and (standby := private["standby"]):
        worker.database.set_synchronous_standby(server_of(member), None)
        worker.plane.remove(standby["resource"], keep_volume=False)
        worker.started.discard(standby["resource"])
        note(worker, member, standby=None, synchronous=False)
    member = reread(worker, member)
    start_all(worker, member)
    if changes := private.get("change"):
        end_changes(worker.region, member["DBInstanceIdentifier"], changes)
        note(worker, member, change=None)
    settled(worker, member)
    return True


def _without_password(worker: DatabaseWorker, member: Instance) -> Document:
    pending = reread(worker, member)["PendingModifiedValues"]
    return {name: value for name, value in pending.items() if name != "MasterUserPassword"}


def _stop(worker: DatabaseWorker, member: Instance) -> bool:
    if awaits_snapshot(worker, member):
        return False
    worker.background.wait()
    if worker.backup.archive.restore_window() is None:
        worker.seal_backup(member)  # The first base backup needs a running server.
    stop_servers(worker, member)
    worker.seal_backup(member)
    lab_seconds = MAX_STOPPED.total_seconds()
    again = datetime.now(UTC) + timedelta(seconds=worker.region.clock.real(lab_seconds))
    _settled(worker, member, "RDS-EVENT-0087", "stopped", AutomaticRestartTime=timestamp(again))
    return True


def _start(worker: DatabaseWorker, member: Instance) -> bool:
    start_all(worker, member)

    def started(item: Instance) -> None:
        end_step(item)
        item.pop("AutomaticRestartTime", None)

    with worker.region.store.transaction():
        worker.region.update(INSTANCE, member["DBInstanceIdentifier"], started)
        notify(worker.region, "RDS-EVENT-0088", member["DBInstanceIdentifier"])
    return True


def _start_again_when_due(worker: DatabaseWorker, member: Instance) -> bool:
    if member["AutomaticRestartTime"] > worker.region.now():
        return False
    notify(worker.region, "RDS-EVENT-0154", member["DBInstanceIdentifier"])
    worker.change_instance(member, DBInstanceStatus="starting")
    return True


# While the instance is available.


def _keep(worker: DatabaseWorker, member: Instance) -> bool:
    window, failing = member["PreferredMaintenanceWindow"], member["_lab"]["failover"]
    if member["PendingModifiedValues"] and not failing and is_open(window, datetime.now(UTC)):
        apply_in_window(worker.region, member["DBInstanceIdentifier"])
        return True
    if source_of(member) is not None:
        return _keep_replica(worker, member)
    return _keep_primary(worker, member) or _keep_standby(worker, member)


def _keep_primary(worker: DatabaseWorker, member: Instance) -> bool:
    private, server = member["_lab"], server_of(member)
    if private["failover"]:
        return _fail_over(worker, member)
    if not worker.lost(server):
        if server in worker.started or not can_run(worker, member, server):
            return False
        start_primary(worker, member)
        return True
    standby = private["standby"]["resource"] if private["standby"] else ""
    ready = worker.plane.is_running(standby) and not worker.lost(standby)
    if private["synchronous"] and ready and can_run(worker, member, standby):
        begin_database_failover(worker.region, member, planned=False)
        return True
    if not can_run(worker, member, server):
        # Its disk is in that AZ, and no other AZ has a copy that may be used.
        return False
    worker.end(server)
    start_primary(worker, member)
    notify(worker.region, "RDS-EVENT-0006", member["DBInstanceIdentifier"])
    return True


def _keep_standby(worker: DatabaseWorker, member: Instance) -> bool:
    private = member["_lab"]
    if not private["standby"]:
        return False
    standby = private["standby"]["resource"]
    if private["synchronous"] and worker.lost(standby):
        # No commit may wait for a standby that doesn't answer: the database continues with one copy.
        log.warning("the standby of %s is lost and is made again", member["DBInstanceIdentifier"])
        note(worker, member, synchronous=False)
        worker.database.set_synchronous_standby(server_of(member), None)
        worker.end(standby)
        return True
    if (private["synchronous"] and standby in worker.started) or not can_run(worker, member, standby):
        return False
    return worker.background.start(standby, lambda: make_standby(worker, member))


def _keep_replica(worker: DatabaseWorker, member: Instance) -> bool:
    server, source = server_of(member), worker.source(member)
    if source is None or not worker.plane.is_running(server_of(source)) or source["_lab"]["failover"]:
        return False
    if not can_run(worker, member, server):
        return False
    led = member["_lab"].get("follows") == server_of(source)
    if led and server in worker.started and worker.plane.is_running(server):
        return False
    return worker.background.start(server, lambda: lead_replica(worker, member))


# Failover.


def begin_database_failover(region: RegionState, member: Instance, *, planned: bool) -> None:
    """Store the record of a failover to the standby, which the worker then performs."""
    with region.store.transaction():
        region.update(
            INSTANCE,
            member["DBInstanceIdentifier"],
            lambda item: record_failover(region, item, planned=planned),
        )


def record_failover(region: RegionState, item: Instance, *, planned: bool) -> None:
    """Put the record of a failover into a document that the caller stores."""
    item["_lab"]["failover"] = {"planned": planned, "promoted": False}
    notify(region, "RDS-EVENT-0013", item["DBInstanceIdentifier"])


def _fail_over(worker: DatabaseWorker, member: Instance) -> bool:
    """Continue the failover in the instance's document: the standby is promoted, then gets the name."""
    identifier, record = member["DBInstanceIdentifier"], member["_lab"]["failover"]
    if not record["promoted"]:
        old, new = server_of(member), member["_lab"]["standby"]["resource"]
        worker.set_serving(old, False)
        worker.database.fail_over(
            worker.server_spec(member, new), worker.server_spec(member, old), record["planned"]
        )
        worker.end(old)
        worker.region.update(INSTANCE, identifier, _change_places)
        worker.watch(new)
        worker.started.discard(old)
        worker.set_serving(new, True)

    def done(item: Instance) -> None:
        end_step(item)
        item["_lab"]["failover"] = None

    with worker.region.store.transaction():
        worker.region.update(INSTANCE, identifier, done)
        notify(worker.region, "RDS-EVENT-0049", identifier)
    return True


def _change_places(item: Instance) -> None:
    """Give the name to the standby's server; the old primary's is to become the standby."""
    private = item["_lab"]
    old, new = {"resource": server_of(item), "port": private["port"]}, private["standby"]
    private.update({"server": new["resource"], "port": new["port"], "standby": old, "synchronous": False})
    private["failover"]["promoted"] = True
    zones = item["AvailabilityZone"], item["SecondaryAvailabilityZone"]
    item["SecondaryAvailabilityZone"], item["AvailabilityZone"] = zones


# What the steps for RDS DB instances share: starting and stopping servers, and recording the results.


def can_run(worker: DatabaseWorker, member: Instance, server: str) -> bool:
    """Whether a server's AZ is up; otherwise, nothing is started in it (FACTS 4.12)."""
    return zone_of_server(member, server) not in outages(worker.region)


def _require_zone(worker: DatabaseWorker, member: Instance, server: str) -> None:
    if not can_run(worker, member, server):
        raise NotReachableError(f"{zone_of_server(member, server)} is out: nothing can be started in it.")


def lead_replica(worker: DatabaseWorker, member: Instance) -> bool:
    """Make a replica follow its source's present primary; False if there is none at the moment."""
    source = worker.source(member)
    if source is None or not worker.plane.is_running(server_of(source)):
        return False
    server = server_of(member)
    _require_zone(worker, member, server)
    booting = at_boot(worker, member)
    spec = worker.server_spec(booting)
    worker.plane.start_reader(spec, worker.server_spec(source))
    _note_boot(worker, booting, spec)
    worker.watch(server)
    note(worker, member, follows=server_of(source))
    worker.set_serving(server, True)
    return True


def start_all(worker: DatabaseWorker, member: Instance) -> None:
    """Start an instance's servers, including the standby. Raises an error if that isn't possible now."""
    if source_of(member) is not None:
        if not lead_replica(worker, member):
            raise NotReachableError(f"The source of {member['DBInstanceIdentifier']} does not run.")
        return
    start_primary(worker, member)
    if member["_lab"]["standby"]:
        # Its parameters are those that the primary was started with.
        make_standby(worker, reread(worker, member))


def at_boot(worker: DatabaseWorker, member: Instance) -> Instance:
    """The document for a server's start. If the server isn't running, all changed parameters take effect."""
    if worker.plane.is_running(server_of(member)):
        return member
    groups = {"cluster": NO_CLUSTER, "instance": member["DBParameterGroups"][0]["DBParameterGroupName"]}
    private: InstancePrivate = {**member["_lab"], "booted_at": worker.region.now(), "booted_groups": groups}
    return {**member, "_lab": private}


def _note_boot(worker: DatabaseWorker, booting: Instance, spec: InstanceSpec) -> None:
    """Record the parameters that a server was started with; does nothing if it was already running."""
    private = booting["_lab"]
    if reread(worker, booting)["_lab"].get("booted_at") != private.get("booted_at"):
        note(
            worker,
            booting,
            booted_at=private["booted_at"],
            booted_groups=private["booted_groups"],
            parameters=dict(spec.parameters),
            waiting_for_restart=False,
            parameters_failed=False,
        )


def start_primary(worker: DatabaseWorker, member: Instance) -> None:
    """Start the server that the instance's name leads to, or take it over if it is running."""
    server = server_of(member)
    _require_zone(worker, member, server)
    if not worker.plane.is_running(server) and not member["_lab"]["synchronous"]:
        worker.database.set_synchronous_standby(server, None)
    booting = at_boot(worker, member)
    spec = worker.server_spec(booting)
    with _another_port(worker, member, server):
        worker.plane.start_writer(spec)
    _note_boot(worker, booting, spec)
    worker.watch(server)
    worker.set_serving(server, True)


def make_standby(worker: DatabaseWorker, member: Instance) -> None:
    """Make the standby stream from the primary, then make commits wait for it."""
    server, standby = server_of(member), member["_lab"]["standby"]["resource"]
    _require_zone(worker, member, standby)
    with _another_port(worker, member, standby):
        worker.plane.start_reader(worker.server_spec(member, standby), worker.server_spec(member))
    worker.watch(standby)
    worker.database.set_synchronous_standby(server, standby)

    def synchronous(item: Instance) -> None:
        if server_of(item) == server:
            item["_lab"]["synchronous"] = True

    worker.region.update(INSTANCE, member["DBInstanceIdentifier"], synchronous)


@contextmanager
def _another_port(worker: DatabaseWorker, member: Instance, server: str) -> Iterator[None]:
    """If a server does not start, give it another port: a program may have taken its own meanwhile."""
    try:
        yield
    except ServerStartError:
        if not worker.plane.is_running(server):
            port = worker.region.free_port()
            named = server == server_of(member)

            def change(item: Instance) -> None:
                (item["_lab"] if named else item["_lab"]["standby"])["port"] = port

            worker.region.update(INSTANCE, member["DBInstanceIdentifier"], change)
        raise


def stop_servers(worker: DatabaseWorker, member: Instance) -> None:
    """Stop an instance's servers cleanly, the primary first, so that its standby receives all log."""
    for server in servers_of(member):
        worker.set_serving(server, False)
        worker.started.discard(server)
        worker.plane.stop(server)


def part(worker: DatabaseWorker, replica: Instance) -> None:
    """Make a replica an independent instance, with its own worker, which restarts it."""
    server, plane = server_of(replica), replica["DbiResourceId"]
    worker.set_serving(server, False)
    worker.started.discard(server)
    target = worker.region.plane(plane)
    assert isinstance(target, RdsInstancePlane)
    worker.database.promote_read_replica(worker.server_spec(replica), target)

    def parted(item: Instance) -> None:
        item.pop("ReadReplicaSourceDBInstanceIdentifier", None)
        item["_lab"].update({"plane": plane, "promote": False, "follows": None, "restart": False})
        if item["DBInstanceStatus"] != "deleting":
            item["DBInstanceStatus"] = "rebooting"

    worker.region.update(INSTANCE, replica["DBInstanceIdentifier"], parted)
    worker.region.wake_database(plane)


def settled(worker: DatabaseWorker, member: Instance, status: str = "available", **fields: object) -> None:
    """End a step: the instance gets `status`, unless its deletion was requested meanwhile."""
    worker.region.update(
        INSTANCE, member["DBInstanceIdentifier"], lambda item: end_step(item, status, **fields)
    )


def note(worker: DatabaseWorker, member: Instance, **private: Unpack[InstancePrivate]) -> None:
    """Set some of the lab's own fields of an instance."""
    worker.region.update(INSTANCE, member["DBInstanceIdentifier"], lambda item: item["_lab"].update(private))


def reread(worker: DatabaseWorker, member: Instance) -> Instance:
    """The present document."""
    return worker.region.store.get(INSTANCE, member["DBInstanceIdentifier"]) or member


# Creates the data of an RDS DB instance, empty or from a DB snapshot, and waits for its last snapshot.


def make_volume(worker: DatabaseWorker, member: Instance) -> None:
    """Make the first data of an instance; does nothing if there is some. Raises BackupError."""
    private = member["_lab"]
    master = MasterUser(member["MasterUsername"], private["master_password"] or "")
    restore = private.get("restore")
    if restore is None:
        worker.database.create_volume(master, member.get("DBName"))
        if member["BackupRetentionPeriod"]:
            worker.backup.initialize()
        return
    worker.database.restore_volume(RestoreSource(_image(worker, restore), restore.get("until")), master)
    # That template has the storage nodes' log.
    worker.database.backup.archive.delete()


def _image(worker: DatabaseWorker, restore: Mapping[str, Any]) -> Path:
    """The image that an instance is restored from. Raises BackupError, and the errors of taking a backup."""
    region = worker.region
    if "resource" not in restore:
        snapshot = region.store.get(INSTANCE_SNAPSHOT, restore["snapshot"])
        if snapshot is None:
            raise BackupError(f"The snapshot {restore['snapshot']} is gone.")
        return region.part(DatabaseSnapshots).folder(snapshot)
    target = restores_folder(region, worker.resource_id)
    export_moment(region, restore["resource"], restore["name"], target, restore["until"])
    return target


def restored(worker: DatabaseWorker, member: Instance) -> None:
    """Add the event for a restored instance; its snapshot may be deleted now."""
    if (restore := member["_lab"].get("restore")) is None:
        return

    def lets_go(item: Instance) -> None:
        item["_lab"].pop("restore", None)

    name = member["DBInstanceIdentifier"]
    worker.region.update(INSTANCE, name, lets_go)
    if "snapshot" in restore:
        notify(worker.region, "RDS-EVENT-0043", name, name=restore["snapshot"])
    else:
        notify(worker.region, "RDS-EVENT-0019", name, old=restore["name"], new=name)
    worker.region.runtime.remove_tree(restores_folder(worker.region, worker.resource_id))


def lacks_snapshot(worker: DatabaseWorker, member: Instance) -> bool:
    """Whether the last snapshot of an instance has failed: then it isn't deleted, and an event says so."""
    name = member["_lab"].get("final_snapshot")
    snapshot = worker.region.store.get(INSTANCE_SNAPSHOT, name) if name else None
    if (
        snapshot is None
        or snapshot["Status"] != "failed"
        or snapshot["DbiResourceId"] != member["DbiResourceId"]
    ):
        return False

    def stays(item: Instance) -> None:
        item["DBInstanceStatus"] = "available"
        item["_lab"].pop("final_snapshot", None)

    worker.region.update(INSTANCE, member["DBInstanceIdentifier"], stays)
    worker.tell(
        f"The DB instance was not deleted, because its final snapshot {name} could not be made: its events say why. "
        "Delete it without one, or with a snapshot of another name.",
        "failure",
    )
    return True


def awaits_snapshot(worker: DatabaseWorker, member: Instance) -> bool:
    """Whether an instance has to run on until its last snapshot is made, before it stops or is deleted."""
    name = member["_lab"].get("final_snapshot")
    snapshot = worker.region.store.get(INSTANCE_SNAPSHOT, name) if name else None
    if snapshot is None or snapshot["Status"] != "creating":
        return False
    if snapshot["DbiResourceId"] != member["DbiResourceId"]:
        return False  # It was made later, with the same name.
    if not worker.plane.is_running(server_of(member)):
        start_primary(worker, member)
    return True


def apply_parameters(worker: DatabaseWorker, members: Family) -> bool:
    """Write the parameter groups' present values, if they differ from those written last."""
    changes = worker.region.store.changes
    if changes == worker.parameters_written_at:
        return False
    for member in members:
        if member["DBInstanceStatus"] != "available" or not worker.plane.is_running(server_of(member)):
            continue
        private, state = member["_lab"], _written(worker, member)
        status = _status(worker, member, state)
        groups = [{**group, "ParameterApplyStatus": status} for group in member["DBParameterGroups"]]
        if groups != member["DBParameterGroups"] or {**private, **state} != private:
            worker.region.update(
                INSTANCE, member["DBInstanceIdentifier"], partial(_note, state=state, status=status)
            )
            return True
    worker.parameters_written_at = changes
    return False


def _note(item: Instance, state: InstancePrivate, status: str) -> None:
    item["_lab"].update(state)
    for group in item["DBParameterGroups"]:
        group["ParameterApplyStatus"] = status


def _written(worker: DatabaseWorker, member: Instance) -> InstancePrivate:
    """Make an instance's servers reload its parameters, if they have changed. Returns the result."""
    private, spec = member["_lab"], worker.server_spec(member)
    parameters = dict(spec.parameters)
    waiting, failed = private.get("waiting_for_restart", False), private.get("parameters_failed", False)
    if parameters != private.get("parameters"):
        try:
            waiting, failed = bool(worker.plane.apply_parameters(spec)), False
            for standby in list(servers_of(member))[1:]:
                # A server that does not answer reads them when it is rebuilt.
                with suppress(NotReachableError):
                    worker.plane.apply_parameters(worker.server_spec(member, standby))
        except ParameterError:
            log.exception("parameters of %s were not applied", member["DBInstanceIdentifier"])
            failed = True
    return {"parameters": parameters, "waiting_for_restart": waiting, "parameters_failed": failed}


def _status(worker: DatabaseWorker, member: Instance, state: InstancePrivate) -> str:
    """The parameter group's status for an instance."""
    if state["parameters_failed"]:
        return "failed-to-apply"
    store, private = worker.region.store, member["_lab"]
    name = member["DBParameterGroups"][0]["DBParameterGroupName"]
    booted = (private.get("booted_groups") or {}).get("instance", name)
    now = group_values(store, INSTANCE_PARAMETERS, name, None)
    pending = (
        state["waiting_for_restart"]
        or booted != name
        or now != group_values(store, INSTANCE_PARAMETERS, name, private.get("booted_at"))
    )
    return "pending-reboot" if pending else "in-sync"
