"""Reads and changes the fields of `pg_control` that are at the same place in PostgreSQL 15 to 18."""

import struct
from pathlib import Path

STATE_OFFSET = 16
NEXT_XID_OFFSET = 64
SHUT_DOWN = 1
SHUT_DOWN_IN_RECOVERY = 2
IN_PRODUCTION = 6
MAX_CONTENT_BYTES = 512
CRC32C_POLYNOMIAL = 0x82F63B78
_UINT32 = struct.Struct("=I")


def read_final_xid(data: Path) -> int | None:
    """Return the next transaction id of a server that was shut down cleanly, and None for any other."""
    try:
        content = (data / "global" / "pg_control").read_bytes()
    except OSError:
        return None
    return _read(content, NEXT_XID_OFFSET) if _read(content, STATE_OFFSET) == SHUT_DOWN else None


def mark_as_stopped_in_recovery(content: bytes) -> bytes | None:
    """Return the control file with the state "shut down in recovery", or None unless it is a running primary's.

    The server then replays its WAL as after a crash, but keeps its statistics file.
    """
    # The checksum follows the last field, which differs between versions.
    ends = range(NEXT_XID_OFFSET, MAX_CONTENT_BYTES, _UINT32.size)
    end = next((end for end in ends if _read(content, end) == _crc32c(content[:end])), None)
    if end is None or _read(content, STATE_OFFSET) != IN_PRODUCTION:
        return None
    changed = bytearray(content)
    _UINT32.pack_into(changed, STATE_OFFSET, SHUT_DOWN_IN_RECOVERY)
    _UINT32.pack_into(changed, end, _crc32c(bytes(changed[:end])))
    return bytes(changed)


def _read(content: bytes, offset: int) -> int:
    return int(_UINT32.unpack_from(content, offset)[0])


def _crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (CRC32C_POLYNOMIAL if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF
