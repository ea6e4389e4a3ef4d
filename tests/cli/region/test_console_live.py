"""Tests of `aurora-lab console` as a process."""

import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.request

import pytest

from support.commands import run_command
from support.live.region import LocalRegion

COMMAND = [sys.executable, "-m", "aurora_lab.cli", "console", "--no-browser"]

pytestmark = pytest.mark.extended


def test_printed_address_opens_the_console_and_ctrl_c_leaves_the_region_running(
    embedded_region: LocalRegion,
) -> None:
    browser = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor()
    )
    command = [*COMMAND, "--home", str(embedded_region.home.folder)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            address = process.stdout.readline().strip()
            with pytest.raises(urllib.error.HTTPError, match="403") as refusal:
                browser.open(address.partition("?")[0])
            refusal.value.close()
            with browser.open(address) as response:
                assert "<h1>Databases</h1>" in response.read().decode()
        finally:
            process.send_signal(signal.SIGINT)
        assert "The region keeps running" in process.communicate()[1]
    assert process.returncode == 0
    assert embedded_region.rds.describe_db_clusters()["DBClusters"] == []


def test_taken_port_gets_one_clear_error(embedded_region: LocalRegion) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        result = run_command([*COMMAND, "--home", embedded_region.home.folder, "--port", str(port)])
    assert result.returncode != 0
    assert f"Port {port} is taken" in result.stderr
