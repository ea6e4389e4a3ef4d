"""Patches moto's SNS where it would accept what it never delivers, or hide that a subscription is pending."""

import functools
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from moto.core.responses import ActionResult
from moto.sns.exceptions import SNSInvalidParameter
from moto.sns.responses import SNSResponse
from moto.sqs.exceptions import QueueDoesNotExist

from aurora_lab.emulator.controlplane.api.errors import not_implemented_error
from aurora_lab.emulator.controlplane.moto.patches import with_validation
from aurora_lab.emulator.controlplane.store import Document

EMAIL_PROTOCOLS: Final = ("email", "email-json")
EMAIL_ADDRESS: Final = re.compile(r"[^@\s]+@[^@\s]+")


def patch_sns(backend: Any) -> None:
    """Make SNS reject requests that moto accepts but never delivers, and skip deleted queues as AWS does.

    An email subscription stays pending, because no mail with its token is sent.
    """
    subscribe = backend.subscribe

    @functools.wraps(subscribe)
    def patched_subscribe(topic_arn: str, endpoint: str, protocol: str) -> Any:
        if protocol not in ("sqs", *EMAIL_PROTOCOLS):
            raise not_implemented_error(f"The protocol {protocol} of Subscribe (topics deliver to sqs only)")
        if protocol in EMAIL_PROTOCOLS and not EMAIL_ADDRESS.fullmatch(endpoint or ""):
            raise SNSInvalidParameter("Invalid parameter: Email address")
        subscription = subscribe(topic_arn, endpoint, protocol)
        if protocol in EMAIL_PROTOCOLS:
            subscription.attributes.update(PendingConfirmation=True, ConfirmationWasAuthenticated=False)
        patch_subscription(subscription)
        return subscription

    def validate_publish_request(params: Document) -> None:
        if params.get("phone_number"):
            raise not_implemented_error("The parameter PhoneNumber of Publish")

    backend.subscribe = patched_subscribe
    backend.publish = with_validation(validate_publish_request, backend.publish)
    _patch_responses()


def patch_subscription(subscription: Any) -> None:
    def publish(*args: Any, **kwargs: Any) -> None:
        with suppress(QueueDoesNotExist):
            type(subscription).publish(subscription, *args, **kwargs)

    subscription.publish = publish
    # All subscriptions sign with one key, as on AWS. Generating a key takes half a second.
    subscription.private_key = functools.partial(type(subscription).private_key, None)


@functools.cache
def _patch_responses() -> None:
    """Patch moto's request handler, which all Regions share, once."""
    for name, correct in (
        ("subscribe", _hide_new_pending_arn),
        ("list_subscriptions", _hide_listed_pending_arns),
        ("list_subscriptions_by_topic", _hide_listed_pending_arns),
        ("get_topic_attributes", _count_subscriptions),
        ("confirm_subscription", _reject_token),
    ):
        setattr(SNSResponse, name, _with_correction(getattr(SNSResponse, name), correct))


def _with_correction(
    action: Callable[[Any], Any], correct: Callable[[Any, Any], None]
) -> Callable[[Any], Any]:
    @functools.wraps(action)
    def corrected(handler: Any) -> ActionResult:
        result = action(handler).result
        correct(handler, result)
        return ActionResult(result)

    return corrected


def _is_pending(subscription: Any) -> bool:
    return subscription.protocol in EMAIL_PROTOCOLS


def _hide_new_pending_arn(handler: Any, result: Document) -> None:
    subscription = handler.backend.subscriptions[result["SubscriptionArn"]]
    if _is_pending(subscription) and not handler._get_bool_param("ReturnSubscriptionArn"):
        result["SubscriptionArn"] = "pending confirmation"


def _hide_listed_pending_arns(_handler: Any, result: Document) -> None:
    result["Subscriptions"] = [
        {
            "SubscriptionArn": "PendingConfirmation" if _is_pending(item) else item.arn,
            "Owner": item.owner,
            "Protocol": item.protocol,
            "Endpoint": item.endpoint,
            "TopicArn": item.topic_arn,
        }
        for item in result["Subscriptions"]
    ]


def _count_subscriptions(handler: Any, result: Document) -> None:
    attributes = result["Attributes"]
    subscriptions = handler.backend.subscriptions.values()
    pending = [_is_pending(item) for item in subscriptions if item.topic_arn == attributes["TopicArn"]]
    attributes["SubscriptionsPending"] = pending.count(True)
    attributes["SubscriptionsConfirmed"] = pending.count(False)


def _reject_token(_handler: Any, _result: Document) -> None:
    raise SNSInvalidParameter(
        "Invalid token. This local Aurora region sends no mail, and so has issued none."
    )
