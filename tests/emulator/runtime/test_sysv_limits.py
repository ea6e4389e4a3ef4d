"""Tests that a limit on System V objects is named, and isn't taken for a full disk."""

import os

import pytest

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.emulator.client.environment import program_folders
from aurora_lab.emulator.runtime.errors import IpcLimitError
from aurora_lab.emulator.runtime.sysv_limits import raise_if_limit_reported
from support.commands import run_command

NO_SEMAPHORES = """\
2026-01-01 10:00:00 UTC::@:[7]:FATAL:  could not create semaphores: No space left on device
2026-01-01 10:00:00 UTC::@:[7]:DETAIL:  Failed system call was semget(1, 17, 03600).
"""
REACH_THE_LIMIT = """
    trap 'aurora-lab stop' EXIT
    aurora-lab start --runtime embedded
    eval "$(aurora-lab env)"
    aws rds create-db-cluster --db-cluster-identifier shop --engine aurora-postgresql \
        --master-username teacher --master-user-password correct-horse-9
    aws rds wait db-cluster-available --db-cluster-identifier shop
    echo 1 > /proc/sys/kernel/shmmni
    ipcmk --shmem 1
    aws rds create-db-instance --db-instance-identifier shop-1 --db-cluster-identifier shop \
        --engine aurora-postgresql --db-instance-class db.r6g.large
    until aurora-lab status | grep 'System V'; do sleep 0.2; done
    aurora-lab doctor | tail -n 1
    echo 32 > /proc/sys/kernel/shmmni
    aws rds wait db-instance-available --db-instance-identifier shop-1
    PGPASSWORD=correct-horse-9 aurora-lab psql shop -- -Atc 'show max_connections'
    aurora-lab stop
    echo "$(tail -n +2 /proc/sysvipc/shm | wc -l) segment is left"
"""


def test_limit_is_named_with_its_remedy():
    with pytest.raises(IpcLimitError, match=r"System V semaphores \(sysctl .*restart the computer") as caught:
        raise_if_limit_reported(NO_SEMAPHORES)
    assert not is_disk_full_error(caught.value)


@pytest.mark.parametrize("level", ["FATAL", "PANIC"])
def test_only_the_last_failure_in_a_log_counts(level):
    assert (
        raise_if_limit_reported(f"{NO_SEMAPHORES}{level}:  could not write: No space left on device") is None
    )


@pytest.mark.root
@pytest.mark.slow
def test_status_and_doctor_name_the_limit_and_the_instance_starts_once_there_is_room(server_folder):
    if run_command(["sh", "-c", "unshare --ipc sh -c 'echo 1 > /proc/sys/kernel/shmmni'"]).returncode:
        pytest.skip("this system doesn't allow a private IPC namespace with its own limits")
    environment = {
        "PATH": os.pathsep.join([*program_folders(None), os.environ["PATH"]]),
        "AURORA_LAB_HOME": str(server_folder / "home"),
    }
    result = run_command(["unshare", "--ipc", "bash", "-ec", REACH_THE_LIMIT], env=environment, timeout=280)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "too few System V shared memory segments (sysctl kernel.shmmni)" in result.stdout
    assert "The lab cannot run yet: System V IPC." in result.stdout
    assert "\n1802\n" in result.stdout, "the instance has kept its parameters"
    assert "\n1 segment is left\n" in result.stdout, "which is the other program's"
