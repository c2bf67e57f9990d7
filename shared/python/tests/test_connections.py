"""The client's open connections go silent, as when a laptop changes its network."""

import concurrent.futures
import http.server
import threading

from conftest import MINUTES

from consort import _http

OPEN = 3


def test_retry_uses_new_connection(monkeypatch):
    together, has_moved, old, unanswered = threading.Barrier(OPEN), threading.Event(), set(), []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            if not has_moved.is_set():
                old.add(self.client_address)
                together.wait(MINUTES)
            elif self.client_address in old:
                unanswered.append(self.path)
                return
            self.send_response(200)
            self.send_header("Content-Length", "2")
            self.end_headers()
            self.wfile.write(b"{}")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        connection = _http.Connection(f"http://127.0.0.1:{server.server_port}", MINUTES)
        connection._checked.add(connection.server)
        with concurrent.futures.ThreadPoolExecutor(OPEN) as pool:
            list(pool.map(connection.get, ["/before"] * OPEN))

        has_moved.set()
        monkeypatch.setattr(_http, "_STALL_SECONDS", 1)
        connection.get("/after")
        server.shutdown()
    assert unanswered == ["/after"], "only the first try may use an old connection"
