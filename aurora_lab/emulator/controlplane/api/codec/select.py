"""Selects the codec for a service."""

from __future__ import annotations

from functools import cache

from aurora_lab.emulator.controlplane.api.codec.base import Codec
from aurora_lab.emulator.controlplane.api.codec.error_responses import WireProtocol
from aurora_lab.emulator.controlplane.api.codec.json import CborCodec, JsonCodec
from aurora_lab.emulator.controlplane.api.codec.query import QueryCodec
from aurora_lab.emulator.controlplane.api.codec.rest_json import RestJsonCodec
from aurora_lab.emulator.controlplane.api.models import service_model


@cache
def select_codec(service: str, client_protocol: WireProtocol | None = None) -> Codec:
    """Return the codec for a service, given botocore's name for it.

    If the service has several protocols, pick the first that is implemented here, but CBOR only for clients that use
    it. Raise ValueError if none is implemented.
    """
    model = service_model(service)
    for protocol in model.metadata.get("protocols") or [model.metadata["protocol"]]:
        if protocol == WireProtocol.CBOR.value and client_protocol is WireProtocol.CBOR:
            return CborCodec(model)
        if protocol == "query":
            return QueryCodec(model)
        if protocol == "json":
            return JsonCodec(model)
        if protocol == "rest-json":
            return RestJsonCodec(model)
    raise ValueError(f"{service} speaks {model.metadata['protocol']}, for which there is no codec")
