"""The `aws` command in a lesson. It forwards each call to `aws_server.py`, which has the AWS CLI loaded.

The installed script is this file, followed by a line that calls `main`. It imports only a few standard
modules, because it has to start in a hundredth of a second.
"""

import _signal  # type: ignore[import-not-found]  # the C module behind `signal`
import _socket
import os
import sys


def main(socket_path: str, aws_path: str) -> None:
    """Forward the call to the server. Exec the real AWS CLI if the server can't handle the call."""
    needs_own_process = "help" in sys.argv or _has_startup_settings() or _has_further_descriptors()
    connection = None if needs_own_process else _send_request(socket_path)
    if connection is None:
        os.execv(aws_path, [aws_path, *sys.argv[1:]])
    for signum in (_signal.SIGINT, _signal.SIGTERM, _signal.SIGHUP, _signal.SIGQUIT):
        if _signal.getsignal(signum) != _signal.SIG_IGN:  # as under nohup
            _signal.signal(signum, lambda signum, _: connection.send(bytes([signum])))
    response = b""
    while not response.endswith(b"\n"):
        chunk = connection.recv(16)
        if not chunk:
            break
        response += chunk
    code = int(response or -_signal.SIGKILL)
    if code < 0:
        if code != -_signal.SIGKILL:
            _signal.signal(-code, _signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    os._exit(code)  # nothing needs flushing, and interpreter shutdown is slow


def _has_startup_settings() -> bool:
    """Return whether there are settings that Python or the AWS CLI reads only at startup."""
    prefixes = ("PYTHON", "BOTO", "AWS_DATA_PATH", "AWS_NEW_")
    # The last four are set by VS Code's terminal and by Python's Docker image, and don't concern a script.
    handled = "PYTHONDONTWRITEBYTECODE PYTHONUNBUFFERED PYTHONSTARTUP PYTHON_BASIC_REPL PYTHON_VERSION PYTHON_SHA256"
    if any(name.startswith(prefixes) and name not in handled.split() for name in os.environ):
        return True
    return any(os.path.exists(os.path.expanduser(f"~/.aws/{name}")) for name in ("cli/alias", "models"))


def _has_further_descriptors() -> bool:
    """Return whether the caller has passed more than the standard streams, as for `file://<(…)`."""
    try:
        return len(os.listdir("/dev/fd")) > 4  # The listing itself takes one.
    except OSError:
        return True


def _send_request(socket_path: str) -> _socket.socket | None:
    """Send the call to the server. Return the connection, or None if the server didn't accept the call."""
    umask = os.umask(0)
    os.umask(umask)
    connection = _socket.socket(_socket.AF_UNIX)
    arguments = [os.fsencode(item) for item in sys.argv[1:]]
    variables = [name + b"=" + value for name, value in os.environb.items()]
    payload = b"\0".join([b"%d" % umask, b"%d" % len(arguments), *arguments, *variables])
    try:
        cwd_fd = os.open(".", os.O_RDONLY)
        connection.connect(socket_path)
        fds = b"".join(fd.to_bytes(4, sys.byteorder) for fd in (0, 1, 2, cwd_fd))
        connection.sendmsg([b"1"], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, fds)])
        connection.sendall(b"%12d" % len(payload) + payload)
        return connection if connection.recv(1) == b"+" else None
    except OSError:
        # This also happens if a standard stream is closed or the working directory was deleted.
        return None
