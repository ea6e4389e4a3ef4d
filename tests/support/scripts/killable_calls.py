"""Calls the data plane from processes that a test can kill at any time.

`KillableCaller` runs this file as a fork server, which does all imports once and forks a child for each call. A call
therefore starts within a millisecond, and a kill can hit any point of its work.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
import traceback
from pathlib import Path
from types import TracebackType
from typing import Any

from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.select import select_runtime
from support.live.cluster import MASTER, DataPlaneCluster


class KillableCaller:
    """Runs each call to a cluster's data plane in a separate process."""

    def __init__(self, cluster: DataPlaneCluster) -> None:
        self._arguments = json.dumps(
            {
                "runtime": cluster.runtime.name,
                "home": str(getattr(cluster.runtime, "home", cluster.folder)),
                "folder": str(cluster.folder),
                "template": str(cluster.template.folder),
                "tls": [str(path) for path in cluster.tls],
                "password": cluster.password,
            }
        )

    def __enter__(self) -> KillableCaller:
        self._process = subprocess.Popen(
            [sys.executable, __file__, self._arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        assert self._read_line() == "ready"
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.close()
        self._process.wait(30)
        self._process.stdout.close()

    def call(
        self, method: str, *specs: InstanceSpec, kill_after: float | None = None, **options: Any
    ) -> bool:
        """Call a method of the plane, and kill the process after `kill_after` seconds. Return whether it finished."""
        assert self._process.stdin is not None
        spec_fields = [
            [spec.identifier, spec.resource_id, spec.port, dict(spec.parameters)] for spec in specs
        ]
        request = json.dumps({"method": method, "specs": spec_fields, "options": options})
        self._process.stdin.write(request + "\n")
        self._process.stdin.flush()
        pid = int(self._read_line())
        if kill_after is not None:
            time.sleep(kill_after)
            # The kill can't hit another process, because the PID isn't reused before the child is reaped. If it has
            # been reaped already, `os.kill` raises ProcessLookupError.
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        status = int(self._read_line())
        assert status in (0, -signal.SIGKILL), f"{method} failed with status {status}"
        return status == 0

    def _read_line(self) -> str:
        assert self._process.stdout is not None
        return self._process.stdout.readline().strip()


def _call_plane(plane: PostgreSqlPlane, request: dict[str, Any]) -> None:
    specs = [InstanceSpec(*spec) for spec in request["specs"]]
    method, options = request["method"], request["options"]
    if method == "create_volume":
        plane.create_volume(MASTER, options["database"])
    elif method in ("remove", "kill", "stop"):
        getattr(plane, method)(specs[0].resource_id, **options)
    else:
        getattr(plane, method)(*specs, **options)


def _run_fork_server(arguments: dict[str, Any]) -> None:
    print("ready", flush=True)
    for line in sys.stdin:
        child = os.fork()
        if child == 0:
            try:
                runtime, _ = select_runtime(arguments["runtime"], Path(arguments["home"]))
                template = PostgreSqlTemplate(runtime, Path(arguments["template"]))
                certificate, key = (Path(path) for path in arguments["tls"])
                folder = Path(arguments["folder"])
                _call_plane(
                    PostgreSqlPlane(runtime, folder, template, certificate, key, arguments["password"]),
                    json.loads(line),
                )
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        print(child, flush=True)
        _, status = os.waitpid(child, 0)
        print(os.waitstatus_to_exitcode(status), flush=True)


if __name__ == "__main__":
    _run_fork_server(json.loads(sys.argv[1]))
