"""Measures the class service, in its own process, with simulated learners and a stub of the hub.

Each learner checks in as a real server does, and sends a check's result and a saved notebook every 20 seconds. A result
is timed until the teacher's page would have it, including the waits of the learner's server and of the page.
"""

import asyncio
import json
import os
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from importlib.util import find_spec

import psutil
from tornado import httpclient, netutil

from aurora_lab.course.places import find_places
from aurora_lab.harness.bench.measuring import background_process
from aurora_lab.harness.bench.region import BenchRegion
from aurora_lab.harness.bench.report import ResultRow
from aurora_lab.workshop.files import CHECK_IN_SECONDS, SCAN_SECONDS
from aurora_lab.workshop.stub_hub import create_stub_hub

CLASS_SIZES = (30, 300, 1000)
"""The last is only for --large."""
CHECK_SECONDS = 20
PAGE_POLL_SECONDS = 1


def measure_class(bench: BenchRegion) -> Iterator[ResultRow]:
    if find_spec("jupyterhub") is None:
        yield ResultRow("the class service: needs the dependency group workshop", None)
        return
    for count in CLASS_SIZES if bench.large else CLASS_SIZES[:-1]:
        delay, cpu = asyncio.run(_simulate_class(count))
        label = f"{count} learners: a check shows on the dashboard, slowest"
        waits = SCAN_SECONDS + PAGE_POLL_SECONDS
        yield ResultRow(label, delay, "s", waits, "the waits of the server and the page", at_most=2)
        yield ResultRow(f"{count} learners: CPU of the class service", cpu, "%", 100, "one CPU", at_most=1)


async def _simulate_class(count: int) -> tuple[float, float]:
    """Return the longest delay in seconds, and the service's share of a CPU in percent."""
    [listener], [free] = (netutil.bind_sockets(0, "127.0.0.1") for _ in range(2))
    hub = create_stub_hub([str(number) for number in range(count)])
    hub.add_socket(listener)
    with free:
        url = f"http://127.0.0.1:{free.getsockname()[1]}/"
    environment = {
        **os.environ,
        "CLASS_LISTEN_ADDRESS": "127.0.0.1",
        "JUPYTERHUB_API_URL": f"http://127.0.0.1:{listener.getsockname()[1]}",
        "JUPYTERHUB_SERVICE_URL": url,
        "JUPYTERHUB_SERVICE_PREFIX": "/",
        "JUPYTERHUB_OAUTH_ACCESS_SCOPES": '["users:activity!user=teacher"]',
    }
    notebook = find_places().notebook_path("05")
    checked_at: dict[str, float] = {}
    delays: list[float] = []

    async def call(name: str, route: str, method: str = "GET", body: str | bytes | None = None) -> bytes:
        headers = {"Authorization": f"token {name}"}
        return (await client.fetch(url + route, method=method, body=body, headers=headers)).body

    async def learn(number: int) -> None:
        name = str(number)
        await asyncio.sleep(CHECK_IN_SECONDS * number / count)
        turns = CHECK_SECONDS // CHECK_IN_SECONDS
        for turn in range(turns):
            await call(name, "learner/report/", "POST", "{}")
            if turn == number % turns:
                checked_at[name] = time.monotonic() - SCAN_SECONDS
                record = json.dumps({f"05.{exercise}": {"tries": 2} for exercise in range(1, 10)})
                await call(name, "learner/report/region/course/lesson-05.json?age=0", "PUT", record)
                await call(
                    name, f"learner/report/aurora-lab/{notebook.name}?age=0", "PUT", notebook.read_bytes()
                )
            await asyncio.sleep(CHECK_IN_SECONDS)

    async def watch() -> None:
        while len(delays) < count:
            await call("teacher", "now?view=room")
            for row in json.loads(await call("teacher", "now"))["learners"]:
                if row["tries"] and row["name"] in checked_at:
                    delays.append(time.monotonic() - checked_at.pop(row["name"]))
            await asyncio.sleep(PAGE_POLL_SECONDS)

    command = [sys.executable, "-P", "-m", "aurora_lab.workshop"]
    with (
        closing(httpclient.AsyncHTTPClient(force_instance=True, max_clients=count + 1)) as client,
        tempfile.TemporaryDirectory() as folder,
        background_process([*command, folder], env=environment) as service,
    ):
        while service.poll() is None:
            await asyncio.sleep(0.1)
            with suppress(ConnectionError, httpclient.HTTPClientError):
                await call("teacher", "now?lesson=05")
                break
        process = psutil.Process(service.pid)
        cpu_before = sum(process.cpu_times()[:2])
        await asyncio.wait_for(asyncio.gather(watch(), *map(learn, range(count))), 10 * CHECK_SECONDS)
        hub.stop()
        # A busy machine stretches the run, which must not make the service look cheaper.
        return max(delays), 100 * (sum(process.cpu_times()[:2]) - cpu_before) / CHECK_SECONDS
