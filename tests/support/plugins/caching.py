"""Caches what one test process would otherwise compute hundreds of times."""

from collections import deque
from functools import cache
from pathlib import Path
from typing import Any

from botocore.loaders import JSONFileLoader
from cryptography.hazmat.primitives.asymmetric import rsa

from aurora_lab.course import exercises
from aurora_lab.course.places import find_places
from aurora_lab.grader.submissions import similarity

KEY_POOL_SIZE = 16
"""The number of RSA keys to generate before the first is reused. A test needs only a few at a time."""


def cache_service_models() -> None:
    """Cache botocore's model files, which every boto3 session would otherwise read again.

    S3's model isn't cached, because its clients modify it (botocore's `remove_bucket_from_url_paths_from_model`).
    """
    original_load = JSONFileLoader.load_file
    models: dict[str, Any] = {}

    def load_file(loader: JSONFileLoader, file_path: str) -> Any:
        if Path(file_path).parts[-3] == "s3":
            return original_load(loader, file_path)
        if file_path not in models and (model := original_load(loader, file_path)) is not None:
            models[file_path] = model
        return models.get(file_path)

    JSONFileLoader.load_file = load_file


def reuse_rsa_keys() -> None:
    """Reuse RSA keys from a pool. A region generates two for its certificates, and each takes 0.1 s."""
    original_generate = rsa.generate_private_key
    pool: deque[rsa.RSAPrivateKey] = deque()

    def generate_private_key(public_exponent: int, key_size: int, backend: Any = None) -> rsa.RSAPrivateKey:
        fresh = key_size != 2048 or len(pool) < KEY_POOL_SIZE
        key = original_generate(public_exponent, key_size, backend) if fresh else pool.popleft()
        if key_size == 2048:
            pool.append(key)
        return key

    rsa.generate_private_key = generate_private_key


def cache_compiled_checks() -> None:
    """Cache the checks' bytecode by their source. Each `load_lesson` still reads and runs the files."""
    original_compile = exercises._NoBytecodeLoader("", "").source_to_code
    exercises._NoBytecodeLoader.source_to_code = staticmethod(cache(original_compile))


def cache_course_features() -> None:
    """Cache the trigrams of this repository's lessons, but not those of a course that a test writes and may change."""
    original_extract = similarity._course_features
    cached_extract = cache(original_extract)
    places = find_places()
    similarity._course_features = lambda lesson: (
        cached_extract(lesson) if find_places() == places else original_extract(lesson)
    )
