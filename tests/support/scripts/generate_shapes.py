"""Generates `controlplane/schema/shapes.pyi` from botocore's models.

Run it with `uv run python tests/support/scripts/generate_shapes.py`.
"""

import inspect
from pathlib import Path

from botocore.loaders import Loader
from botocore.model import ListShape, MapShape, ServiceModel, Shape, StructureShape

import aurora_lab.emulator.controlplane.schema

STUB_FILE = Path(inspect.getfile(aurora_lab.emulator.controlplane.schema)).with_name("shapes.pyi")
STORED_SHAPES = {
    "rds": """BlueGreenDeployment DBCluster DBClusterAutomatedBackup DBClusterEndpoint DBClusterParameterGroup
        DBClusterSnapshot DBInstance DBParameterGroup DBProxy DBProxyEndpoint DBSnapshot DBSubnetGroup
        EventSubscription GlobalCluster OptionGroup""",
    "dsql": "GetClusterOutput",
    "application-autoscaling": "ScalableTarget ScalingActivity ScalingPolicy",
}
SCALAR_TYPES = {
    "string": "str",
    "integer": "int",
    "long": "int",
    "boolean": "bool",
    "double": "float",
    "float": "float",
    "timestamp": "str",  # stored as a JSON string
}


def generate_stub() -> str:
    classes: dict[str, str] = {}
    for service, names in STORED_SHAPES.items():
        model = ServiceModel(Loader().load_service_model(service, "service-2"), service)
        for name in names.split():
            _annotation(model.shape_for(name), classes)
    head = (
        '"""What AWS shows of each kind of resource. Written by '
        '`tests/support/scripts/generate_shapes.py`."""'
    )
    return "\n\n".join([head, "from typing import TypedDict", *dict(sorted(classes.items())).values()]) + "\n"


def _annotation(shape: Shape, classes: dict[str, str]) -> str:
    """Return the type annotation for a shape, and add the TypedDicts that it needs to `classes`."""
    if isinstance(shape, StructureShape):
        if shape.name not in classes:
            classes[shape.name] = ""
            members = [
                f"    {name}: {_annotation(member, classes)}" for name, member in shape.members.items()
            ]
            classes[shape.name] = "\n".join([f"class {shape.name}(TypedDict, total=False):", *members])
        return shape.name
    if isinstance(shape, ListShape):
        return f"list[{_annotation(shape.member, classes)}]"
    if isinstance(shape, MapShape):
        return f"dict[str, {_annotation(shape.value, classes)}]"
    return SCALAR_TYPES[shape.type_name]


if __name__ == "__main__":
    STUB_FILE.write_text(generate_stub(), encoding="utf-8")
