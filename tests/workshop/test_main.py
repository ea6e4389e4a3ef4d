"""Tests the class service's process: its first response, and its end."""

import json
import os
import subprocess
import sys
import urllib.request
from contextlib import suppress

import pytest

from aurora_lab.common.ports import is_port_free
from support.live.ports import reserve_port
from support.waiting import eventually

HUB = "import subprocess, sys; subprocess.run([sys.executable, '-m', 'aurora_lab.workshop', *sys.argv[1:]])"


def fetch(url):
    with suppress(OSError), urllib.request.urlopen(url, timeout=60) as response:
        return response.read()
    return None


@pytest.mark.slow
def test_service_responds_while_it_loads_and_ends_with_a_killed_hub(tmp_path):
    port = reserve_port()
    url = f"http://127.0.0.1:{port}/class/"
    environment = os.environ | {
        "CLASS_LISTEN_ADDRESS": "127.0.0.1",
        "JUPYTERHUB_SERVICE_URL": url,
        "JUPYTERHUB_SERVICE_PREFIX": "/class/",
        "JUPYTERHUB_API_URL": f"http://127.0.0.1:{reserve_port()}",
    }
    os.mkfifo(state := tmp_path / "class.json")  # Loading lasts until the test writes it.
    with subprocess.Popen([sys.executable, "-c", HUB, tmp_path], env=environment) as hub:
        try:
            assert b"is starting" in eventually(lambda: fetch(url), "the service responds")
        finally:
            state.write_text(json.dumps({}))
            style = fetch(f"{url}static/workshop.css")
            hub.kill()
    assert b".sign-in" in style
    eventually(lambda: is_port_free("127.0.0.1", port), "the service has ended")
