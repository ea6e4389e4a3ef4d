"""Tests building and parsing the host names of endpoints."""

from string import ascii_letters, digits

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.endpoints.names import EndpointKind, HostName

DNS_ID_AND_REGION = ("c7tj4example", "us-west-2")
ALPHABET = ascii_letters + digits + "-"


def test_endpoint_names_have_aurora_format() -> None:
    """The forms that the User Guide shows (FACTS 3.1 to 3.4)."""
    domain = "c7tj4example.us-west-2.rds.amazonaws.com"
    assert names.cluster_endpoint("mydbcluster", *DNS_ID_AND_REGION) == f"mydbcluster.cluster-{domain}"
    assert names.reader_endpoint("mydbcluster", *DNS_ID_AND_REGION) == f"mydbcluster.cluster-ro-{domain}"
    assert names.custom_endpoint("reports", *DNS_ID_AND_REGION) == f"reports.cluster-custom-{domain}"
    assert names.instance_endpoint("mydbinstance", *DNS_ID_AND_REGION) == f"mydbinstance.{domain}"


@pytest.mark.extended
@settings(deadline=None)
@given(
    st.sampled_from(EndpointKind),
    # Without an alphabet, Hypothesis takes seconds to enumerate Unicode.
    st.from_regex(r"[A-Za-z][A-Za-z0-9]*(-[A-Za-z0-9]+)*", fullmatch=True, alphabet=ALPHABET).filter(
        lambda name: len(name) <= 63
    ),
    st.from_regex(r"[a-z0-9]{12}", fullmatch=True, alphabet=ALPHABET),
    st.sampled_from(["us-west-2", "ap-southeast-4", "us-gov-east-1"]),
)
def test_parse_host_name_round_trips_ignoring_case_and_trailing_dot(
    kind: EndpointKind, name: str, dns_id: str, region: str
) -> None:
    build_name = {
        EndpointKind.WRITER: names.cluster_endpoint,
        EndpointKind.READER: names.reader_endpoint,
        EndpointKind.CUSTOM: names.custom_endpoint,
        EndpointKind.INSTANCE: names.instance_endpoint,
    }[kind]
    host = build_name(name, dns_id, region)
    expected = HostName(kind, name.lower(), dns_id, region)
    assert (
        names.parse_host_name(host)
        == names.parse_host_name(host.upper())
        == names.parse_host_name(host + ".")
        == expected
    )


@pytest.mark.parametrize(
    "host",
    [
        "",
        "localhost",
        "127.0.0.1",
        "rds.amazonaws.com",
        "shop.cluster-c7tj4example.us-west-2.rds.amazonaws.com.example.com",
        "shop.cluster-other-c7tj4example.us-west-2.rds.amazonaws.com",
        "a.shop.cluster-c7tj4example.us-west-2.rds.amazonaws.com",
        ".cluster-c7tj4example.us-west-2.rds.amazonaws.com",
        "shop.cluster-.us-west-2.rds.amazonaws.com",
        "shop.cluster-c7tj4example.us-west-2.rds.amazonaws.com..",
    ],
)
def test_parse_host_name_returns_none_for_non_endpoint(host: str) -> None:
    assert names.parse_host_name(host) is None
