"""Tests how the client and `doctor` report a region that runs but is unhealthy."""

import json
import os
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from aurora_lab.cli.region.doctor import Level, check_region
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client


def test_unhealthy_region_counts_as_running_and_reports_its_error(tmp_path: Path) -> None:
    """A region whose container engine is gone must still be found, so that it can be stopped."""

    class UnhealthyHandler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = json.dumps({"error": "The container engine is gone."}).encode()
            self.send_response(500)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            pass

    home = Home(tmp_path)
    with HTTPServer(("127.0.0.1", 0), UnhealthyHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        info = RegionInfo(os.getpid(), server.server_port, "127.0.0.1", 1, "", "us-west-2", "containers")
        home.write_info(info)
        assert client.find_running_region(home) == info
        with pytest.raises(client.RegionUnhealthyError, match="engine is gone"):
            client.region_status(home)
        finding = check_region(home)
        assert (finding.level, finding.advice) == (Level.MISSING, "The container engine is gone.")
        server.shutdown()
