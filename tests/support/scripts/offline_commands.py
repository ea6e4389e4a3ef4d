"""Runs commands of a lab shell in an empty network namespace, and records the hosts that they try to reach.

Usage: `unshare --net python offline_commands.py FOLDER VERSION`. A stub server acts as the region. `aws` is the lab's
own CLI if VERSION is 1, and otherwise the learner's.

Prints JSON with each command's exit code, its output, and the hosts that it resolved or connected to. Hosts are
recorded only for Python programs; others reveal them only in their output.
"""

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

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.runtime.binaries import client_bin_folder

SIOCSIFFLAGS, IFF_UP_RUNNING = 0x8914, 0x41
"""From netdevice(7). The second is IFF_UP | IFF_RUNNING."""
MULTI_REGION_ACCESS_POINT = "arn:aws:s3::123456789012:accesspoint/mfzwi23gnjvgw.mrap"
"""An S3 access point whose requests go to a host of their own."""
BOTO3_PROGRAM = (
    "import boto3, sys; getattr(boto3.client(sys.argv[1], sys.argv[2]), sys.argv[3])(**eval(sys.argv[4]))"
)
COMMANDS = (
    "aws rds describe-db-clusters --region us-east-1",
    "aws rds describe-db-clusters --profile work",
    "aws rds wait db-cluster-available --db-cluster-identifier c --region us-east-1",
    "aws neptune describe-db-clusters --region us-east-1",
    "aws sqs list-queues --region eu-west-1",
    "aws emr list-clusters --region eu-west-1",
    "aws health describe-events",
    "aws s3 ls --region us-east-1",
    f"aws s3api list-objects-v2 --bucket {MULTI_REGION_ACCESS_POINT}",
    "aws servicediscovery discover-instances --namespace-name n --service-name s",
    "aws dsql generate-db-connect-admin-auth-token --hostname h.dsql.us-west-2.on.aws",
    shlex.join(["python", "-c", BOTO3_PROGRAM, "rds", "us-east-1", "describe_db_clusters", "{}"]),
    shlex.join(
        [
            "python",
            "-c",
            BOTO3_PROGRAM,
            "s3",
            "us-east-1",
            "list_objects_v2",
            f"dict(Bucket='{MULTI_REGION_ACCESS_POINT}')",
        ]
    ),
    "psql -h shop.cluster-abc.us-east-1.rds.amazonaws.com -U teacher -d postgres -c 'SELECT 1'",
)

AUDIT_HOOK = """
import os, sys

def record_host(event, arguments):
    index = {"socket.getaddrinfo": 0, "socket.gethostbyname": 0, "socket.connect": 1, "socket.sendto": 1}.get(event)
    if index is not None:
        address = arguments[index]
        with open(os.environ["HOSTS_FILE"], "a") as hosts_file:
            print(address[0] if isinstance(address, tuple) else address, file=hosts_file)

sys.addaudithook(record_host)
"""
"""The `sitecustomize.py` of every Python process in the shell."""

PROFILES = """
[default]
region = us-east-1
endpoint_url = https://rds.example
aws_access_key_id = AKIDREAL
aws_secret_access_key = s3cret
[profile work]
region = us-east-1
"""
"""A learner's own AWS profiles."""


def bring_loopback_up() -> None:
    """Enable the loopback interface, which is down in a new network namespace."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control_socket:
        fcntl.ioctl(control_socket, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP_RUNNING))


def main(folder: Path, version: str) -> None:
    bring_loopback_up()
    (folder / ".aws").mkdir()
    for name in ("config", "credentials"):
        (folder / ".aws" / name).write_text(PROFILES)
    (folder / "sitecustomize.py").write_text(AUDIT_HOOK)
    stub = "support.api.stub_server"
    with subprocess.Popen(
        [sys.executable, "-m", stub], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as region:
        assert region.stdin is not None
        assert region.stdout is not None
        port = int(region.stdout.readline())
        home, info = Home(folder), RegionInfo(0, port, "127.0.0.1", 5499, "", "us-west-2", "embedded")
        base_env = {"PATH": os.environ["PATH"], "HOME": str(folder), "LANG": "C.UTF-8", "AWS_PROFILE": "work"}
        shell_env = activation_change(home, info, client_bin_folder(), base_env).apply(base_env)
        shell_env |= {"PYTHONPATH": str(folder), "AWS_MAX_ATTEMPTS": "1"}
        configure_shell_clients(home, info, base_env)
        if version == "1":
            (home.programs_folder / "aws").unlink(missing_ok=True)

        def run_recorded(number: int) -> dict[str, object]:
            hosts_file = folder / f"hosts-{number}"
            hosts_file.touch()
            result = subprocess.run(
                shlex.split(COMMANDS[number]),
                env={**shell_env, "HOSTS_FILE": str(hosts_file)},
                capture_output=True,
                text=True,
                check=False,
                timeout=100,
            )
            hosts = sorted(set(hosts_file.read_text().splitlines()))
            return {"code": result.returncode, "output": result.stdout + result.stderr, "hosts": hosts}

        with ThreadPoolExecutor(2) as pool:
            results = dict(zip(COMMANDS, pool.map(run_recorded, range(len(COMMANDS))), strict=True))
        region.stdin.close()
    print(json.dumps(results))


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2])
