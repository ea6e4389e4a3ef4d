"""Selects the codec for a service."""

from functools import cache

from aurora_lab.emulator.controlplane.api.codec.base import Codec
from aurora_lab.emulator.controlplane.api.codec.error_responses import WireProtocol
from aurora_lab.emulator.controlplane.api.models import service_model
lazy from aurora_lab.emulator.controlplane.api.codec import json, query, rest_json


@cache
def select_codec(service: str, client_protocol: WireProtocol | None = None) -> Codec:
    """Return the codec for a service, given botocore's name for it.

    If the service has several protocols, pick the client's, or else the first one other than CBOR. Raise ValueError
    if none is implemented.
    """
    model = service_model(service)
    protocols = model.metadata.get("protocols") or [model.metadata["protocol"]]
    if client_protocol in protocols:
        protocols = [client_protocol]
    for protocol in protocols:
        if protocol == WireProtocol.CBOR and client_protocol is WireProtocol.CBOR:
            return json.CborCodec(model)
        if protocol == "query":
            return query.QueryCodec(model)
        if protocol == "json":
            return json.JsonCodec(model)
        if protocol == "rest-json":
            return rest_json.RestJsonCodec(model)
    raise ValueError(f"{service} speaks {model.metadata['protocol']}, for which there is no codec")
