"""Writes `controlplane/resources/shapes.pyi` from botocore's model; `uv run python
checks/tests/support/stored_shapes.py`.
"""

from __future__ import annotations

import inspect
from pathlib import Path

from botocore.loaders import Loader
from botocore.model import ListShape, MapShape, ServiceModel, Shape, StructureShape

import aurora_lab.emulator.controlplane.resources

STUB = Path(inspect.getfile(aurora_lab.emulator.controlplane.resources)).with_name("shapes.pyi")
STORED = {
    "rds": """BlueGreenDeployment DBCluster DBClusterAutomatedBackup DBClusterEndpoint DBClusterParameterGroup
        DBClusterSnapshot DBInstance DBParameterGroup DBProxy DBProxyEndpoint DBSnapshot DBSubnetGroup
        EventSubscription GlobalCluster OptionGroup""",
    "dsql": "GetClusterOutput",
    "application-autoscaling": "ScalableTarget ScalingActivity ScalingPolicy",
}
PLAIN = {
    "string": "str",
    "integer": "int",
    "long": "int",
    "boolean": "bool",
    "double": "float",
    "float": "float",
    "timestamp": "str",  # as JSON has it
}


def stub() -> str:
    made: dict[str, str] = {}
    for service, names in STORED.items():
        model = ServiceModel(Loader().load_service_model(service, "service-2"), service)
        for name in names.split():
            _type(model.shape_for(name), made)
    head = (
        '"""What AWS shows of each kind of resource. Written by `checks/tests/support/stored_shapes.py`."""'
    )
    return "\n\n".join([head, "from typing import TypedDict", *dict(sorted(made.items())).values()]) + "\n"


def _type(shape: Shape, made: dict[str, str]) -> str:
    if isinstance(shape, StructureShape):
        if shape.name not in made:
            made[shape.name] = ""
            members = [f"    {name}: {_type(each, made)}" for name, each in shape.members.items()]
            made[shape.name] = "\n".join([f"class {shape.name}(TypedDict, total=False):", *members])
        return shape.name
    if isinstance(shape, ListShape):
        return f"list[{_type(shape.member, made)}]"
    if isinstance(shape, MapShape):
        return f"dict[str, {_type(shape.value, made)}]"
    return PLAIN[shape.type_name]


if __name__ == "__main__":
    STUB.write_text(stub(), encoding="utf-8")
