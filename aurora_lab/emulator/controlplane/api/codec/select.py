"""The codec of a service."""

from __future__ import annotations

from functools import cache

from aurora_lab.emulator.controlplane.api.codec.base import Codec, Style
from aurora_lab.emulator.controlplane.api.codec.json import CborCodec, JsonCodec, RestJsonCodec
from aurora_lab.emulator.controlplane.api.codec.query import QueryCodec
from aurora_lab.emulator.controlplane.api.models import service_model


@cache
def codec_for(service: str, style: Style | None = None) -> Codec:
    """The codec for a service by botocore's name for it.

    If a service has several protocols, the first of them that is implemented here; CBOR only for clients that
    use it. Raises ValueError if there is none.
    """
    model = service_model(service)
    for protocol in model.metadata.get("protocols") or [model.metadata["protocol"]]:
        if protocol == Style.CBOR.value and style is Style.CBOR:
            return CborCodec(model)
        if protocol == "query":
            return QueryCodec(model)
        if protocol == "json":
            return JsonCodec(model)
        if protocol == "rest-json":
            return RestJsonCodec(model)
    raise ValueError(f"{service} speaks {model.metadata['protocol']}, for which there is no codec")
