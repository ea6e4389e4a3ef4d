"""A mirror of PyPI and conda-forge on loopback, whose connections can be slow, cut or silent."""

import hashlib
import io
import json
import random
import socket
import ssl
import subprocess
import sys
import tarfile
import threading
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

CONTENT = random.Random(74).randbytes(100_000)
"""The one file of each package. It can't be compressed."""
CHUNK_BYTES = 10_000


class PackageMirror(ThreadingHTTPServer):
    """Serves `files`, also as an HTTP proxy. The settings and the log concern archives, and not indexes."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.files: dict[str, bytes] = {}
        self.cuts: list[int] = []
        """The number of bytes after which each of the next responses ends."""
        self.goes_silent = False
        """Whether a cut leaves the connection open."""
        self.supports_ranges = True
        self.range_status: int | None = None
        """The error with which a range is refused. With 0, the connection is closed without a response."""
        self.max_range_bytes = sys.maxsize
        self.chunk_seconds = 0.0
        self.offsets: list[int] = []
        """The position from which each request asked for an archive."""
        self.proxied: list[str] = []
        self.closed = threading.Event()
        self._tls: ssl.SSLContext | None = None

    def require_tls(self, folder: Path) -> Path:
        """Use a certificate from a new CA, as a company's proxy does. Return the CA's file."""
        (folder / "names").write_text("subjectAltName=IP:127.0.0.1\nauthorityKeyIdentifier=keyid\n")
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        for command in (
            f"req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=Company -addext keyUsage=keyCertSign",
            f"req {key} -keyout mirror.key -out mirror.csr -subj /CN=Mirror",
            "x509 -req -in mirror.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out mirror.pem -extfile names",
        ):
            subprocess.run(["openssl", *command.split()], cwd=folder, check=True, capture_output=True)
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(folder / "mirror.pem", folder / "mirror.key")
        self.url = self.url.replace("http:", "https:")
        return folder / "ca.pem"

    def get_request(self) -> tuple[socket.socket, object]:
        connection, address = super().get_request()
        return (self._tls.wrap_socket(connection, server_side=True) if self._tls else connection), address

    def add_conda_package(self, name: str) -> bytes:
        """Make a package with the file `share/NAME` the channel's only one, and return its archive."""
        about = {"name": name, "version": "1.0", "build": "0", "build_number": 0, "depends": []}
        path = {"_path": f"share/{name}", "path_type": "hardlink", "size_in_bytes": len(CONTENT)}
        members = {
            "info/index.json": json.dumps(about | {"subdir": "noarch"}).encode(),
            "info/paths.json": json.dumps({"paths": [path], "paths_version": 1}).encode(),
            f"share/{name}": CONTENT,
        }
        buffer = io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w:bz2") as tar:
            for member_name, data in members.items():
                member = tarfile.TarInfo(member_name)
                member.size = len(data)
                tar.addfile(member, io.BytesIO(data))
        archive, file_name = buffer.getvalue(), f"{name}-1.0-0.tar.bz2"
        record = about | {"size": len(archive), "sha256": hashlib.sha256(archive).hexdigest()}
        self.files[f"/conda-forge/noarch/{file_name}"] = archive
        self.files["/conda-forge/noarch/repodata.json"] = json.dumps(
            {"packages": {file_name: record}}
        ).encode()
        return archive

    def add_wheel(self, name: str) -> str:
        """Offer `NAME==1.0`, with the file `NAME/data`, in the index `/simple`. Return the wheel's path."""
        metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n"
        buffer, path = io.BytesIO(), f"/files/{name}-1.0-py3-none-any.whl"
        with zipfile.ZipFile(buffer, "w") as wheel:
            wheel.writestr(f"{name}/data", CONTENT)
            wheel.writestr(f"{name}-1.0.dist-info/METADATA", metadata)
            wheel.writestr(f"{name}-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
            wheel.writestr(f"{name}-1.0.dist-info/RECORD", "")
        digest = hashlib.sha256(buffer.getvalue()).hexdigest()
        link = f'<a href="{path}#sha256={digest}" data-core-metadata="true">{path.rpartition("/")[2]}</a>'
        self.files[path], self.files[f"{path}.metadata"] = buffer.getvalue(), metadata.encode()
        self.files[f"/simple/{name}/"] = f"<!DOCTYPE html><html><body>{link}</body></html>".encode()
        return path


class _Handler(BaseHTTPRequestHandler):
    server: PackageMirror

    def do_CONNECT(self) -> None:
        self.send_error(407)

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_GET(self) -> None:
        mirror, path = self.server, urlsplit(self.path).path
        if self.path != path:
            mirror.proxied.append(path)
        if (body := mirror.files.get(path)) is None:
            self.send_error(404)
            return
        offset = int(self.headers.get("Range", "bytes=0-").removeprefix("bytes=").partition("-")[0])
        is_archive = self.command == "GET" and path.endswith((".whl", ".bz2", ".conda"))
        if is_archive:
            mirror.offsets.append(offset)
        if offset >= len(body):
            self.send_error(416)
            return
        if offset and mirror.range_status is not None:
            if mirror.range_status:
                self.send_error(mirror.range_status)
            return
        if offset and mirror.supports_ranges:
            end = min(len(body), offset + mirror.max_range_bytes)
            self.send_response(206)
            self.send_header("Content-Range", f"bytes {offset}-{end - 1}/{len(body)}")
            body = body[offset:end]
        else:
            self.send_response(200)
        self.send_header("Content-Type", "text/html" if path.endswith("/") else "application/octet-stream")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        with suppress(OSError):  # the client has given up
            if is_archive:
                self._send_archive(body)
            elif self.command == "GET":
                self.wfile.write(body)

    def _send_archive(self, body: bytes) -> None:
        mirror = self.server
        sent = body[: mirror.cuts.pop(0)] if mirror.cuts else body
        for start in range(0, len(sent), CHUNK_BYTES):
            self.wfile.write(sent[start : start + CHUNK_BYTES])
            mirror.closed.wait(mirror.chunk_seconds)
        if sent != body and mirror.goes_silent:
            mirror.closed.wait()

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def serve_mirror() -> Iterator[PackageMirror]:
    with PackageMirror() as mirror:
        threading.Thread(target=mirror.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield mirror
        finally:
            mirror.closed.set()
            mirror.shutdown()
