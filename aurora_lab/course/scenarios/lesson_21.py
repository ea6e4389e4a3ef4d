"""Lesson 21's scenario: a toy shop keeps selling while Terraform changes its cluster."""

import os
import threading
import time
from contextlib import closing
from functools import partial
from pathlib import Path

import psycopg

from aurora_lab.common.environment import replace_environment
from aurora_lab.common.home import Home, default_home
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.checker import is_being_graded
from aurora_lab.course.display.output import WithoutTraceback, print_line
from aurora_lab.course.iac import terraform_plans
from aurora_lab.course.iac.terraform import ensure_terraform
from aurora_lab.course.scenarios.attempts import ReconnectingClient
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.reader_limits import AUTO_SCALED_PREFIX
from aurora_lab.course.scenarios.terraform_folder import claim_folder
from aurora_lab.course.scenarios.waiting import wait_while
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError

NEXT_MINOR_VERSION = "17.11"
INSERT_ORDER_SQL = "insert into orders (id) values (%s) on conflict do nothing"
"""The previous attempt may have been committed, although its connection broke."""
ORDER_PAUSE_SECONDS = 0.25
CHANGE_SECONDS = 110.0
"""Stall timeout for a change to the cluster."""


class TerraformUnavailableError(WithoutTraceback, RuntimeUnavailableError):
    """The lesson can't start on this machine. The message says what to do."""

    heading = "Terraform isn't ready"


class OrderClient(threading.Thread):
    """Inserts orders with consecutive numbers, and retries each until it is committed. So a gap is a lost order."""

    def __init__(self, host: str, last_order: int) -> None:
        super().__init__(daemon=True)
        self.last_order = last_order
        """The number of the last order that the database has confirmed."""
        self.stopped = threading.Event()
        self._host = host
        self._failing_since: float | None = None
        self._longest_downtime = 0.0

    def run(self) -> None:
        connect = partial(psycopg.connect, host=self._host, autocommit=True, connect_timeout=5)
        with closing(ReconnectingClient(connect, INSERT_ORDER_SQL)) as client:
            while not self.stopped.wait(ORDER_PAUSE_SECONDS):
                attempt_at = time.monotonic()
                if client.attempt_query([self.last_order + 1]):
                    self._failing_since = self._failing_since or attempt_at
                else:
                    self._confirm_order()

    def take_downtime(self) -> float:
        """Return the longest time in which orders failed since the last call, including a failure that still lasts."""
        longest, self._longest_downtime = self._longest_downtime, 0.0
        since = self._failing_since
        return max(longest, time.monotonic() - since if since else 0.0)

    def _confirm_order(self) -> None:
        self.last_order += 1
        if self._failing_since:
            self._longest_downtime = max(self._longest_downtime, time.monotonic() - self._failing_since)
            self._failing_since = None


_clients: dict[str, OrderClient] = {}
"""By cluster. They aren't kept in the scenario, because running the first cell again creates a new one."""


class ToyShopScenario(Scenario):
    """A toy shop whose cluster is described by the Terraform files in a folder with the cluster's name."""

    _is_set_up = False

    def set_up(self) -> None:
        """Create the folder, and make the command `terraform` work in this kernel. Download it if necessary."""
        claim_folder(Path(self.cluster.name))
        home = Home(default_home())
        if not is_being_graded(home):  # the grader has done this already, because its sandbox has no network
            try:
                terraform = ensure_terraform(allow_registry=True)
                replace_environment(os.environ, terraform.environment(home.folder / "terraform", os.environ))
            except RuntimeUnavailableError as error:
                raise TerraformUnavailableError(str(error)) from None
            print_line(f"{terraform.version} is ready. The terraform command is connected to the lab.")
            if terraform.mirror is None:
                print_line("terraform init will download the AWS provider, which is several hundred MB.")
        os.environ["TF_CLI_ARGS"] = "-no-color"  # color codes would get in the way of grep
        self._is_set_up = True

    def create_plan(self) -> Document:
        """Run `terraform plan -out=tfplan`, and return a summary for the check. Discard a destructive plan."""
        if not self._is_set_up:  # `lab.resume()` restores only the scenario, and not the kernel's PATH
            self.set_up()
        client = _clients.get(self.cluster.name)
        orders = client.last_order if client else 0
        return terraform_plans.create_plan(Path(self.cluster.name)) | {"orders": orders}

    def start_selling(self) -> None:
        """Create the table `orders` unless it exists, and insert four orders a second in the background."""
        self.stop_selling()
        self.cluster.query(
            "create table if not exists orders (id int primary key, at timestamptz default now())"
        )
        self.cluster.query("insert into orders (id) values (1) on conflict do nothing")
        ((last_order,),) = self._rows("select max(id) from orders")
        _clients[self.cluster.name] = OrderClient(self._host, last_order)
        _clients[self.cluster.name].start()
        print_line("The shop is open. It receives about four orders per second.")

    def stop_selling(self) -> None:
        """Stop the background client, if it runs."""
        if client := _clients.pop(self.cluster.name, None):
            client.stopped.set()
            client.join()

    _workload_tables = ("orders",)

    def _describe_clients(self) -> bool:
        return self.cluster.name in _clients

    def _before_rollback(self) -> None:
        self.stop_selling()

    def _after_rollback(self, was_selling: bool | None) -> None:
        if was_selling:
            self.start_selling()

    def report(self) -> None:
        """Print how many confirmed orders are in the database, and the longest downtime since the last report."""
        if (client := _clients.get(self.cluster.name)) is None:
            print_line("The shop is closed. To open it, run shop.start_selling().")
            return
        if not self.cluster.instances():
            print_line(
                "The shop is down, because the cluster has no instance. Its orders are still in storage."
            )
            return
        confirmed = client.last_order
        ((stored,),) = self._rows("select count(*) from orders where id <= %s", confirmed)
        downtime = client.take_downtime()
        print_line(f"{confirmed:,} orders confirmed, {confirmed - stored:,} lost.")
        print_line(f"Downtime since the last report: {f'{downtime:.1f} s' if downtime else 'none'}.")

    def start_minor_upgrade(self) -> None:
        """Upgrade to the next minor version now, as AWS would in a maintenance window, and wait until that is done."""
        self.cluster.wait_until_available()
        if self.cluster.describe()["EngineVersion"] != NEXT_MINOR_VERSION:
            self.cluster.rds.modify_db_cluster(
                DBClusterIdentifier=self.cluster.name, EngineVersion=NEXT_MINOR_VERSION, ApplyImmediately=True
            )
        wait_while(
            lambda: (
                ""
                if self.cluster.describe()["EngineVersion"] == NEXT_MINOR_VERSION
                else "The upgrade is running."
            ),
            CHANGE_SECONDS,
            self._progress_probe(),
        )
        self.cluster.wait_until_available()
        print_line(f"{self.cluster.name} now runs version {NEXT_MINOR_VERSION}.")

    def create_auto_scaled_reader(self) -> None:
        """Let auto scaling add a reader, and then turn auto scaling off. As on AWS, the reader stays."""
        self.cluster.wait_until_available()
        if not self._auto_scaled_instances():
            scaling = self.cluster.client("application-autoscaling")
            target = {
                "ServiceNamespace": "rds",
                "ResourceId": f"cluster:{self.cluster.name}",
                "ScalableDimension": "rds:cluster:ReadReplicaCount",
            }
            readers = len(self.cluster.readers()) + 1
            scaling.register_scalable_target(**target, MinCapacity=readers, MaxCapacity=readers)
            try:
                wait_while(
                    lambda: (
                        "" if self._auto_scaled_instances() else "Auto scaling hasn't added a reader yet."
                    ),
                    CHANGE_SECONDS,
                )
                self.cluster.wait_until_available()
            finally:
                scaling.deregister_scalable_target(**target)
        print_line(f"Auto scaling has added the reader {self._auto_scaled_instances()[0]}.")

    def _auto_scaled_instances(self) -> list[str]:
        return [name for name in self.cluster.instances() if name.startswith(AUTO_SCALED_PREFIX)]
