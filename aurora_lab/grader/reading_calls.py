"""Lists the calls that usually only read, wait, compute or plot."""

import builtins
import re

FUNCTIONS = set(dir(builtins)) - {"eval", "exec", "open"}
METHODS = {name for kind in (str, list, dict, set) for name in dir(kind)} - {"copy", "insert", "remove"}
READING_CALL = re.compile(
    r"(plt|ax|axes|fig|math|statistics|json|re|time|datetime)\b.*"
    r"|Counter|Decimal|Fraction|display|get_ipython|print_bars|print_dollars|timedelta"
    r"|lab\.(bill|cluster|dns_ttl|map|minute|progress|reveal)"
    r"|.*\.((describe|filter|get|list|plot|wait)(_\w+)?|alarms|client|column|cursor|download_db_log_file_portion"
    r"|events|fetchall|fetchone|instances|isoformat|most_common|paginate|print_(pause_events|source_metrics)|readers"
    r"|scaling_activities|strftime|timestamp|total_seconds|writer)",
    re.DOTALL,
)
