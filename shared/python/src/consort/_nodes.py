"""Chooses the coordinator that gets the next request, by the rules of the Go package shared/failover."""

from __future__ import annotations

import contextlib
import ipaddress
import json
import threading
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import requests

from . import _authority, _config, _fork

NODES_HEADER = "Consort-Nodes"
_CLUSTER_HEADER = "Consort-Cluster"
_MAX_NODES = 16
_PROBE_SECONDS = 4
_SILENT, _ANSWERING, _READY = range(3)


class Nodes:
    """The addresses of one cluster. Their file is only a cache, so its errors are ignored."""

    def __init__(self, server: str, authority: str = "") -> None:
        self.current = self._server = server
        self._authority = authority
        self._cluster = ""
        self._learned: list[str] = []
        self._searching = threading.Lock()
        with contextlib.suppress(OSError, ValueError, LookupError, TypeError):
            known = json.loads(_config.nodes_file(server).read_bytes())
            if known["configured"] == [server]:
                self._cluster, self._learned = known["cluster"], list(known["nodes"])
        _fork.register(self)

    def _after_fork(self) -> None:
        self._searching = threading.Lock()

    def learn(self, headers: Mapping[str, str]) -> None:
        listed = headers.get(NODES_HEADER, "").split()[:_MAX_NODES]
        nodes = sorted({node for node in listed if node != self._server and is_as_safe(node, self._server)})
        cluster = headers.get(_CLUSTER_HEADER, "")
        if not listed or nodes == self._learned and (not nodes or cluster == self._cluster):
            return

        self._cluster, self._learned = cluster, nodes
        known = {"configured": [self._server], "cluster": cluster, "nodes": nodes, "current": self._server}
        with contextlib.suppress(OSError):
            _config.write_private(_config.nodes_file(self._server), known)

    def __len__(self) -> int:
        return 1 + len(self._learned)

    def leave(self, failed: str) -> bool:
        """Change to the best other node that answers. Return whether another node is current."""
        others = [node for node in [self._server, *self._learned] if node != failed]
        with self._searching:
            if self.current == failed and others:
                with ThreadPoolExecutor(len(others)) as probes:
                    health, best = max(zip(probes.map(self._probe, others), others))
                if health > _SILENT:
                    self.current = best
            return self.current != failed

    def _probe(self, node: str) -> int:
        """Ask a node without a token: its address may belong to another cluster by now."""
        try:
            with _authority.new_session(self._authority) as session:
                answer = session.get(node + "/readyz", headers={NODES_HEADER: "?"}, timeout=_PROBE_SECONDS)
        except requests.RequestException:
            return _SILENT
        if node != self._server and answer.headers.get(_CLUSTER_HEADER) != self._cluster:
            return _SILENT
        return _READY if answer.status_code == 200 else _ANSWERING


def is_as_safe(node: str, server: str) -> bool:
    """Return whether a token for the server may also go to a node.

    Without TLS, both must be on this machine or both elsewhere: a local address can be an encrypted tunnel.
    """
    try:
        n, s = urlsplit(node), urlsplit(server)
    except ValueError:
        return False
    if not n.hostname or any(character in node for character in "@?#"):
        return False
    return n.scheme == "https" or n.scheme == s.scheme == "http" and _is_local(n.hostname) == _is_local(s.hostname)


def _is_local(host: str | None) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host or "").is_loopback
    except ValueError:
        return False
