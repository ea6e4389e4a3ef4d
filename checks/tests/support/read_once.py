"""What a program reads or makes once is here wanted hundreds of times, for tests run many regions in a process."""

from __future__ import annotations

from collections import deque
from pathlib import Path
from typing import Any

from botocore.loaders import JSONFileLoader
from cryptography.hazmat.primitives.asymmetric import rsa

KEYS = 16
"""RSA keys that a process makes before it takes the first one again. A test has a few of them at a time."""


def share_service_models() -> None:
    """Each boto3 session reads the models of its services anew; their files do not change. Clients of S3 do change what
    they have read (botocore's `remove_bucket_from_url_paths_from_model`), so that one is not shared.
    """
    read = JSONFileLoader.load_file
    known: dict[str, Any] = {}

    def load_file(loader: JSONFileLoader, file_path: str) -> Any:
        if Path(file_path).parts[-3] == "s3":
            return read(loader, file_path)
        if file_path not in known and (found := read(loader, file_path)) is not None:
            known[file_path] = found
        return known.get(file_path)

    JSONFileLoader.load_file = load_file


def share_rsa_keys() -> None:
    """A region makes two for its certificates, and each takes a tenth of a second."""
    make = rsa.generate_private_key
    made: deque[rsa.RSAPrivateKey] = deque()

    def generate_private_key(public_exponent: int, key_size: int, backend: Any = None) -> rsa.RSAPrivateKey:
        fresh = key_size != 2048 or len(made) < KEYS
        key = make(public_exponent, key_size, backend) if fresh else made.popleft()
        if key_size == 2048:
            made.append(key)
        return key

    rsa.generate_private_key = generate_private_key
