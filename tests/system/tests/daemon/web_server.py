"""An https server that writes down each POST. /refuses answers 400, and a GET needs its Host."""

import http.server
import json
import socketserver
import ssl


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        with open("health", "rb") as file:
            self.answer(200 if self.headers["Host"].startswith("www.test") else 404, file.read())

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        headers = {name.lower(): value for name, value in self.headers.items()}
        with open("posts", "a") as file:
            print(json.dumps({"path": self.path, "headers": headers, "body": body}), file=file)
        self.answer(400 if self.path == "/refuses" else 202)

    def log_message(self, *_):
        pass


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("server.pem", "server.key")
server = socketserver.ThreadingTCPServer(("", 8443), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
open("listens", "w").close()
server.serve_forever()
