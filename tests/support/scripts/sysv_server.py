"""Allocates System V objects as a PostgreSQL for macOS does, prints their ids as JSON, and waits to be killed.

Usage: `python sysv_server.py DATA SEMAPHORES_PER_SET MAGIC`. The ids are a list of sets and a list of segments.
"""

import ctypes
import itertools
import json
import os
import signal
import sys

SETS = 5
CREATE_NEW = 0o1000 | 0o2000 | 0o600
libc = ctypes.CDLL(None)
data, size, magic = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
inode = os.stat(data).st_ino  # noqa: PTH116


def create(allocate, first_key, count):
    ids = (allocate(ctypes.c_int32(key)) for key in range(first_key, first_key + 1000))
    return list(itertools.islice((number for number in ids if number >= 0), count))


segments = create(lambda key: libc.shmget(key, ctypes.c_size_t(56), CREATE_NEW), inode, 1)
sets = create(lambda key: libc.semget(key, size, CREATE_NEW), inode + 1, SETS)
for semid in sets:
    assert libc.semop(semid, (ctypes.c_short * 3)(size - 1, magic, 0), ctypes.c_size_t(1)) == 0
print(json.dumps([sets, segments]), flush=True)
signal.pause()
