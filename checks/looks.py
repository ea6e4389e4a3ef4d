"""The old names of `common.py`, for checks that instructors wrote for earlier releases."""

from . import common

DRILL = common.DRILL_DATABASE
IN_MINUTES = common.MINUTES_UNIT
IN_SECONDS = common.SECONDS_UNIT
NUMBER = common.NUMBER_PATTERN
ON_ITS_WAY = common.IN_FLIGHT_WINDOW
SHOWN = common.MAX_VALUE_CHARS
alone = common.unwrap_singleton
amounts = common.read_number_dict
as_number = common.parse_number
as_word = common.parse_string
available = common.require_available
cluster_of = common.require_cluster
deleted_at = common.last_deleted_at
deleted_cluster = common.was_cluster_deleted
each_time = common.verify_trials
holds = common.describe_variable
led_to = common.count_connections
mapping = common.read_dict
meant = common.decode_literal
moment = common.from_epoch
names = common.format_names
number = common.read_number
numbers = common.read_numbers
rows_of = common.query_instance
running_writer = common.require_available_writer
tally = common.format_counts
through_the_drill = common.verify_drill
word = common.read_string
words = common.read_names
writer_of = common.require_writer
