"""Stores the resources of a service that have no record type of their own, such as EC2 instances, as one pickle.

They refer to each other in cycles, and the lab reads none of their records. A pickle depends on moto's classes, so a
test opens a stored one with each version of moto that is accepted.
"""

import pickle
from base64 import b64decode, b64encode
from collections.abc import Sequence
from io import BytesIO
from types import GeneratorType
from typing import Any

from moto.core.base_backend import BaseBackend

from aurora_lab.emulator.controlplane.moto.persistence.records import RecordType
from aurora_lab.emulator.controlplane.store import Document, Kind


def with_other_resources(
    types: Sequence[RecordType], kind: Kind[Document], attributes: str, shared: str = "tagger"
) -> list[RecordType]:
    """Return `types`, and after them a type for a backend's `attributes`, which are separated by spaces.

    The attributes in `shared` also serve `types`, so they are stored only while one of the others isn't empty. A
    resource of `types` is pickled as a reference to its record.
    """

    def collect(backend: Any) -> Document:
        state = {name: getattr(backend, name) for name in f"{attributes} {shared}".split()}
        return {kind: state} if any(map(state.get, attributes.split())) else {}

    def referents(backend: Any) -> Document:
        return {
            f"{item.kind} {name}": model for item in types for name, model in item.collect(backend).items()
        } | {"backend": backend, "generator": iter(())}

    def dump(backend: Any, state: Document) -> Document:
        names = {id(model): name for name, model in referents(backend).items()}

        def persistent_id(value: object) -> str | None:
            # A terminated instance outlives its subnet, whose generator of addresses can't be pickled.
            if isinstance(value, GeneratorType):
                return "generator"
            return "backend" if isinstance(value, BaseBackend) else names.get(id(value))

        file = BytesIO()
        pickler: Any = pickle.Pickler(file, protocol=5)
        pickler.persistent_id = persistent_id
        pickler.dump(state)
        return {"Id": kind, "Pickle": b64encode(file.getvalue()).decode()}

    def load(backend: Any, record: Document) -> None:
        # Only the region's owner can write the state file.
        unpickler: Any = pickle.Unpickler(BytesIO(b64decode(record["Pickle"])))
        unpickler.persistent_load = referents(backend).__getitem__
        vars(backend).update(unpickler.load())

    return [*types, RecordType(kind, ("Id",), collect, dump, load, changing=collect, undo_hops=3)]
