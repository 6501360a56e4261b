"""A NuGet feed that only takes pushes, at https://ADDRESS:5001. Run it as `feed.py ADDRESS`.

It uses tls.crt and tls.key of the current folder, and stores the packages in feed/. Unlike a feed that is a plain
folder, it demands a key and refuses a package that it has, as public feeds do.
"""

import io
import ssl
import sys
import zipfile
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Feed(BaseHTTPRequestHandler):
    def do_PUT(self) -> None:
        status = self.store(self.read_package())
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def read_package(self) -> bytes:
        """NuGet sends a multipart form with one part, in chunks."""
        form = bytearray()
        while size := int(self.rfile.readline(), 16):
            form += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        start = form.index(b"\r\n\r\n") + 4
        end = form.rindex(b"\r\n--")
        return bytes(form[start:end])

    def store(self, package: bytes) -> HTTPStatus:
        if self.headers["X-NuGet-ApiKey"] != "feed-key":
            return HTTPStatus.FORBIDDEN
        names = zipfile.ZipFile(io.BytesIO(package)).namelist()
        description = next(name for name in names if name.endswith(".nuspec"))
        file = Path("feed", description).with_suffix(".nupkg")
        if file.exists():
            return HTTPStatus.CONFLICT
        file.write_bytes(package)
        return HTTPStatus.CREATED


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("tls.crt", "tls.key")
server = HTTPServer((sys.argv[1], 5001), Feed)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
