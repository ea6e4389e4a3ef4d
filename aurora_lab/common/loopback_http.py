"""Sends plain HTTP requests to the lab's own servers."""

import ssl
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

LOOPBACK = build_opener(ProxyHandler({}), HTTPSHandler(context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)))
"""Bypasses the user's proxy. It has no CA certificates, since loading them takes far longer than a request."""
