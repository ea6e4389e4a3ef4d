"""Drives CloudWatch's alarms in an idle fake region, on a clock that only the test advances."""

from datetime import UTC, datetime, timedelta

from aurora_lab.emulator.controlplane.cloudwatch.alarm_actions import AlarmActions
from aurora_lab.emulator.controlplane.cloudwatch.alarm_controller import AlarmController
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.state.metrics import Metric, MetricSample, MetricStore, StatisticSet

START = datetime(2026, 11, 23, 12, tzinfo=UTC)
ARN = "arn:aws:cloudwatch:us-west-2:123456789012:alarm:orders"
TOPIC = "arn:aws:sns:us-west-2:123456789012:"
SETTINGS = {
    "AlarmName": "orders",
    "Namespace": "Shop",
    "MetricName": "Waiting",
    "Statistic": "Maximum",
    "Period": 60,
    "EvaluationPeriods": 1,
    "Threshold": 10.0,
    "ComparisonOperator": "GreaterThanThreshold",
}
TILL = [{"Name": "Till", "Value": "1"}]


class Alarms:
    """Collects the messages and events that alarms would send. A lab minute takes ten seconds."""

    def __init__(self, region, traveller):
        self.region, self.store = region, region.store
        self.wait = traveller.shift
        region.clock.scale = 6
        self.api = AlarmActions(region)
        self.sns_messages = []
        self.events = []
        publisher = region.component(EventPublisher)
        publisher.enqueue = self.sns_messages.append
        publisher.enqueue_bus_event = self.events.append
        self.restart()

    def restart(self):
        self.region.metrics = MetricStore()
        self.controller = self.region.add_component(AlarmController(self.region))

    def put_alarm(self, **params):
        self.api.put_metric_alarm(**{**SETTINGS, **params})

    def publish(self, value, seconds_ago=1, *, namespace="Shop", dimensions=(), unit="Count", **options):
        metrics = (Metric.from_api(namespace, "Waiting", dimensions),)
        at = datetime.now(UTC) - timedelta(seconds=seconds_ago)
        self.region.metrics.add(
            MetricSample(metrics, StatisticSet(value, value, value, 1), unit, at, **options)
        )

    def describe(self):
        (alarm,) = self.api.describe_alarms(AlarmNames=["orders"])["MetricAlarms"]
        return alarm

    def evaluate(self):
        self.controller.reconcile()
        return self.describe()

    def set_state(self, state, **params):
        self.api.set_alarm_state(AlarmName="orders", StateValue=state, StateReason="a drill", **params)

    def history(self, **params):
        return self.api.describe_alarm_history(**params)["AlarmHistoryItems"]
