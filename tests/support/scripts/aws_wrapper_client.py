"""A client that uses the unmodified AWS Advanced Python Wrapper. It reads and writes one JSON object a line.

It is a separate process because the driver's threads and pools live as long as the process that uses them.

The driver resolves a cluster's host name before it checks for stale DNS. The lab's names aren't in DNS, so this
process resolves every name to its `hostaddr`.
"""

import json
import socket
import sys
from typing import Any

from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources
from psycopg import Connection


def handle_command(connection: Any, command: dict[str, Any]) -> dict[str, Any]:
    try:
        if "read_only" in command:
            connection.read_only = command["read_only"]
            return {"row": None}
        with connection.cursor() as cursor:
            cursor.execute(command["ask"])
            return {"row": cursor.fetchone()}
    except Exception as error:
        return {"error": type(error).__name__, "message": str(error)}


def main() -> None:
    """Connect with the options on the first line of stdin, then run the commands that follow."""
    options = json.loads(sys.stdin.readline())
    socket.gethostbyname = lambda _host: options["hostaddr"]
    connection = AwsWrapperConnection.connect(Connection.connect, **options)
    print(json.dumps({"row": "connected"}), flush=True)
    for line in sys.stdin:
        print(json.dumps(handle_command(connection, json.loads(line))), flush=True)
    connection.close()
    release_resources()


if __name__ == "__main__":
    main()
