"""A pool member that answers with its name: HTTP on 80 (also after a PROXY header), HTTPS on 443, UDP on 5353."""
import http.server, os, socket, socketserver, ssl, sys, threading

name, folder = sys.argv[1:]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    proxy = ""

    def handle(self):
        if self.rfile.peek(5).startswith(b"PROXY"):
            self.proxy = self.rfile.readline().decode()
        super().handle()

    def do_GET(self):
        body = f"{name} {self.client_address[0]}\n"
        if self.path == "/headers":
            body += f"{self.proxy}{self.headers}"
        is_sick = self.path.startswith("/health") and os.path.exists(f"{folder}/{name}.sick")
        self.send_response(500 if is_sick else 200)
        self.send_header("Set-Cookie", f"se'ss#$={name}")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())


class Server(socketserver.ThreadingTCPServer):
    address_family = socket.AF_INET6


plain, secure = Server(("::", 80), Handler), Server(("::", 443), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(f"{folder}/one.crt", f"{folder}/one.key")
secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
for server in plain, secure:
    threading.Thread(target=server.serve_forever).start()
datagrams = socket.socket(type=socket.SOCK_DGRAM)
datagrams.bind(("", 5353))
while True:
    datagrams.sendto(name.encode(), datagrams.recvfrom(100)[1])
