"""Tests of describing certificate authorities and changing the default one."""

from support.fakes.region import RdsClient, expect_error


def test_describe_certificates_lists_three_authorities_and_rejects_unknown(
    call_rds: RdsClient,
) -> None:
    """FACTS 3.23."""
    response = call_rds("DescribeCertificates")
    names = {item["CertificateIdentifier"] for item in response["Certificates"]}
    assert names == {"rds-ca-rsa2048-g1", "rds-ca-rsa4096-g1", "rds-ca-ecc384-g1"}
    assert response["DefaultCertificateForNewLaunches"] == "rds-ca-rsa2048-g1"
    assert all(item["ValidTill"] > item["ValidFrom"] for item in response["Certificates"])
    [certificate] = call_rds("DescribeCertificates", CertificateIdentifier="RDS-CA-ECC384-G1")["Certificates"]
    assert certificate["CertificateArn"] == "arn:aws:rds:us-west-2::cert:rds-ca-ecc384-g1"
    for operation in ("DescribeCertificates", "ModifyCertificates"):
        params = {"CertificateIdentifier": "rds-ca-2015"}
        assert expect_error(call_rds, operation, **params)[:2] == ("CertificateNotFound", 404)


def test_default_certificate_authority_can_be_overridden_and_reset(call_rds: RdsClient) -> None:
    changed = call_rds("ModifyCertificates", CertificateIdentifier="rds-ca-rsa4096-g1")["Certificate"]
    assert changed["CustomerOverride"]
    assert call_rds("DescribeCertificates")["DefaultCertificateForNewLaunches"] == "rds-ca-rsa4096-g1"
    call_rds("ModifyCertificates", RemoveCustomerOverride=True)
    assert call_rds("DescribeCertificates")["DefaultCertificateForNewLaunches"] == "rds-ca-rsa2048-g1"
    assert expect_error(call_rds, "ModifyCertificates")[0] == "InvalidParameterCombination"
