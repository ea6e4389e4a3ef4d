"""New regions for the console's tests, with fake or real servers. Both kinds are reached through a `Home`."""

import importlib
import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.controlplane.api.server import start_http_server
from aurora_lab.emulator.controlplane.interfaces import HttpApplications
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.temporary_region import aws_client
from support.fakes.region import start_fake_region
from support.fakes.served_region import MOTO_SERVICES
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region

StartRegion = Callable[[], AbstractContextManager[Home]]


@contextmanager
def fake_region() -> Iterator[Home]:
    """Serve a region with fake servers. Only one can run at a time, because moto's state is global."""
    get_backend = importlib.import_module("moto.backends").get_backend
    with (
        # They take most of the time that EC2 needs to load.
        patch.dict(os.environ, MOTO_EC2_LOAD_DEFAULT_AMIS="false"),
        TemporaryDirectory() as folder,
        start_fake_region(Path(folder)) as region,
    ):
        for service in (*MOTO_SERVICES, "ec2", "iam"):
            get_backend(service).clear()
        app = HttpApplications(region, "fake", lambda: "", lambda: None).app
        with closing(region.regions), closing(start_http_server(app)) as server:
            address, port = region.router_address
            token = region.identity.token
            region.home.write_info(
                RegionInfo(os.getpid(), server.port, address, port, token, region.name, "embedded")
            )
            yield region.home


@contextmanager
def real_region() -> Iterator[Home]:
    with start_local_region() as region:
        yield region.home


def create_cluster(home: Home, name: str = "shop", instances: int = 1, **params: Any) -> None:
    """Create a cluster with the instances NAME-1, NAME-2 …, and wait for them."""
    ProgramCluster(home, name, Login(MASTER_USERNAME, PASSWORD)).create(instances, **params)
    for number in range(1, instances + 1):
        aws_client(home).get_waiter("db_instance_available").wait(DBInstanceIdentifier=f"{name}-{number}")


def create_rds_instance(home: Home, name: str = "plain", **params: Any) -> None:
    aws_client(home).create_db_instance(
        DBInstanceIdentifier=name,
        Engine="postgres",
        DBInstanceClass="db.t4g.micro",
        AllocatedStorage=20,
        MasterUsername=MASTER_USERNAME,
        MasterUserPassword=PASSWORD,
        **params,
    )
    aws_client(home).get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
