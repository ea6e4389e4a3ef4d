"""Run commands of a lab shell on a machine that has no network but itself, and note every address that they want.

`unshare --net python alone.py FOLDER VERSION` makes such a machine of this process. A stand-in answers for the region,
and `aws` is the lab's own for VERSION 1, else the learner's. Prints as JSON, for each command, its exit code, what it
said, and the hosts that it looked up or connected to (programs that aren't written in Python only say so).
"""

from __future__ import annotations

import fcntl
import json
import os
import shlex
import socket
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.runtime.binaries import client_bin_folder

SET_FLAGS, UP_AND_RUNNING = 0x8914, 0x41
"""SIOCSIFFLAGS; IFF_UP and IFF_RUNNING."""
MANY_REGIONS = "arn:aws:s3::123456789012:accesspoint/mfzwi23gnjvgw.mrap"
"""An S3 access point whose requests have an address of their own."""
BOTO3 = "import boto3, sys; getattr(boto3.client(sys.argv[1], sys.argv[2]), sys.argv[3])(**eval(sys.argv[4]))"
COMMANDS = (
    "aws rds describe-db-clusters --region us-east-1",
    "aws rds describe-db-clusters --profile work",
    "aws rds wait db-cluster-available --db-cluster-identifier c --region us-east-1",
    "aws neptune describe-db-clusters --region us-east-1",
    "aws sqs list-queues --region eu-west-1",
    "aws emr list-clusters --region eu-west-1",
    "aws health describe-events",
    "aws s3 ls --region us-east-1",
    f"aws s3api list-objects-v2 --bucket {MANY_REGIONS}",
    "aws servicediscovery discover-instances --namespace-name n --service-name s",
    "aws dsql generate-db-connect-admin-auth-token --hostname h.dsql.us-west-2.on.aws",
    shlex.join(["python", "-c", BOTO3, "rds", "us-east-1", "describe_db_clusters", "{}"]),
    shlex.join(
        ["python", "-c", BOTO3, "s3", "us-east-1", "list_objects_v2", f"dict(Bucket='{MANY_REGIONS}')"]
    ),
    "psql -h shop.cluster-abc.us-east-1.rds.amazonaws.com -U teacher -d postgres -c 'SELECT 1'",
)

NOTING = """
import os, sys

def note(event, arguments):
    place = {"socket.getaddrinfo": 0, "socket.gethostbyname": 0, "socket.connect": 1, "socket.sendto": 1}.get(event)
    if place is not None:
        wanted = arguments[place]
        with open(os.environ["NOTES"], "a") as notes:
            print(wanted[0] if isinstance(wanted, tuple) else wanted, file=notes)

sys.addaudithook(note)
"""
"""What every Python of the shell begins with."""

PROFILES = """
[default]
region = us-east-1
endpoint_url = https://rds.example
aws_access_key_id = AKIDREAL
aws_secret_access_key = s3cret
[profile work]
region = us-east-1
"""
"""A learner's own settings."""


def bring_loopback_up() -> None:
    """A new machine has its loopback device switched off."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, SET_FLAGS, struct.pack("16sh22x", b"lo", UP_AND_RUNNING))


def main(folder: Path, version: str) -> None:
    bring_loopback_up()
    (folder / ".aws").mkdir()
    for name in ("config", "credentials"):
        (folder / ".aws" / name).write_text(PROFILES)
    (folder / "sitecustomize.py").write_text(NOTING)
    stub = Path(__file__).with_name("stub_region.py")
    with subprocess.Popen([sys.executable, stub], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as region:
        assert region.stdin is not None
        assert region.stdout is not None
        port = int(region.stdout.readline())
        home, info = Home(folder), RegionInfo(0, port, "127.0.0.1", 5499, "", "us-west-2", "embedded")
        plain = {"PATH": os.environ["PATH"], "HOME": str(folder), "LANG": "C.UTF-8", "AWS_PROFILE": "work"}
        shell = activation_change(home, info, client_bin_folder(), plain).apply(plain)
        shell |= {"PYTHONPATH": str(folder), "AWS_MAX_ATTEMPTS": "1"}
        configure_shell_clients(home, info, plain)
        if version == "1":
            (home.programs_folder / "aws").unlink(missing_ok=True)

        def run(number: int) -> dict[str, object]:
            notes = folder / f"notes-{number}"
            notes.touch()
            done = subprocess.run(
                shlex.split(COMMANDS[number]),
                env={**shell, "NOTES": str(notes)},
                capture_output=True,
                text=True,
                check=False,
                timeout=100,
            )
            hosts = sorted(set(notes.read_text().splitlines()))
            return {"code": done.returncode, "said": done.stdout + done.stderr, "hosts": hosts}

        with ThreadPoolExecutor(2) as pool:
            found = dict(zip(COMMANDS, pool.map(run, range(len(COMMANDS))), strict=True))
        region.stdin.close()
    print(json.dumps(found))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
