"""The Aurora emulator: AWS's API in front of real PostgreSQL and MySQL servers."""
