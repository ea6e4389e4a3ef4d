"""The Tagging API's pages, limits and failures, on RDS's resources and without HTTP."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.tagging import TaggingProvider
from support.fakes.documents import ARN

ARNS = [f"{ARN}cluster:shop", f"{ARN}db:pg", f"{ARN}db:ro"]


def list_page(api, **params):
    response = api.get_resources(ResourceTypeFilters=["rds"], **params)
    return [item["ResourceARN"] for item in response["ResourceTagMappingList"]], response["PaginationToken"]


def test_page_ends_at_its_number_of_resources_or_tags(frozen):
    api = TaggingProvider(frozen)
    keys = [f"k{number}" for number in range(50)]
    api.tag_resources(ResourceARNList=ARNS, Tags=dict.fromkeys(keys, "v"))
    api.untag_resources(ResourceARNList=ARNS[2:], TagKeys=keys)
    assert list_page(api, ResourcesPerPage=1, PaginationToken="1") == (ARNS[1:2], "2")
    assert list_page(api, TagsPerPage=100) == (ARNS[:2], "2")
    assert list_page(api, TagsPerPage=101) == (ARNS, "")
    assert list_page(api, TagsPerPage=500, ResourcesPerPage=100) == (ARNS, "")
    assert list_page(api, TagFilters=[{"Key": "k1", "Values": ["v"]}]) == (ARNS[:2], "")


@pytest.mark.parametrize(
    ("params", "error"),
    [
        ({"ResourcesPerPage": 101}, "InvalidParameterException: ResourcesPerPage"),
        ({"TagsPerPage": 99}, "InvalidParameterException: TagsPerPage"),
        ({"TagsPerPage": 501}, "InvalidParameterException: TagsPerPage"),
        ({"PaginationToken": "next"}, "PaginationTokenExpiredException"),
        ({"ResourceARNList": ARNS, "TagsPerPage": 100}, "InvalidParameterException: ResourceARNList"),
    ],
)
def test_invalid_page_is_refused(frozen, params, error):
    with pytest.raises(AwsError, match=f"^{error}"):
        TaggingProvider(frozen).get_resources(**params)


@pytest.mark.parametrize(
    ("arn", "message"),
    [
        ("shop", "shop belongs to a service whose tags this local region doesn't support."),
        ("arn:aws:rds:us-west-2:999999999999:db:pg", "is not in this Region and account."),
        ("arn:aws:sns:us-west-2:123456789012:news", ":news does not exist."),
    ],
)
def test_resource_that_cannot_be_tagged_is_reported_as_failed(frozen, arn, message):
    api = TaggingProvider(frozen)
    tagged = api.tag_resources(ResourceARNList=[arn], Tags={"a": "b"})
    assert api.untag_resources(ResourceARNList=[arn], TagKeys=["a"]) == tagged
    failure = tagged["FailedResourcesMap"][arn]
    assert failure.pop("ErrorMessage").endswith(message)
    assert failure == {"StatusCode": 400, "ErrorCode": "InvalidParameterException"}
