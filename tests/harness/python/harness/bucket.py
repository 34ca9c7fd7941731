"""An S3 server on loopback whose buckets are the folders of a sandbox. It checks no signatures."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from harness.program import Program

URL = "s3://bucket/chain"


def serve(program: Program) -> None:
    """Starts the server, and points the program at it."""

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            file = program.folder / self.path.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
            self.answer(200, b"")

        def do_GET(self) -> None:
            url = urlsplit(self.path)
            path, query = program.folder / url.path.lstrip("/"), dict(parse_qsl(url.query))
            if "list-type" in query:
                keys = sorted(str(file.relative_to(path)) for file in path.rglob("*") if file.is_file())
                listed = "".join(
                    f"<Contents><Key>{key}</Key><Size>{(path / key).stat().st_size}</Size>"
                    "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
                    for key in reversed(keys)  # S3 clients may not rely on an order.
                    if key.startswith(query.get("prefix", "")) and key > query.get("start-after", "")
                )
                self.answer(200, f"<ListBucketResult>{listed}</ListBucketResult>".encode())
            elif path.is_file():
                self.answer(200, path.read_bytes())
            else:
                self.answer(404, b"")

        def answer(self, status: int, body: bytes) -> None:
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("ETag", '"0"')
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            pass

    server = program.cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever).start()
    program.cleanup.callback(server.shutdown)
    program.env |= {
        "AWS_ENDPOINT": f"http://127.0.0.1:{server.server_port}",
        "HOME": str(program.folder),
        "AWS_ALLOW_HTTP": "true",
        "AWS_REGION": "us-east-1",
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
    }
