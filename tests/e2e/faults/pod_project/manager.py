"""An operator that works only in its pod. It serves a webhook, and reports its surroundings in each App's status."""

import http.client
import http.server
import json
import ssl
import sys
import threading
from pathlib import Path

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
APPS = "/apis/example.com/v1/namespaces/default/apps"


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        review["response"] = {"uid": request["uid"], "allowed": request["name"] != "denied"}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def call(method: str, path: str, body: str = "") -> http.client.HTTPResponse:
    trust = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")
    connection = http.client.HTTPSConnection("kubernetes.default.svc", context=trust)
    token = (ACCOUNT / "token").read_text()
    connection.request(
        method, path, body, {"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json"}
    )
    return connection.getresponse()


def main() -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("/guestbook-certs/tls.crt", "/guestbook-certs/tls.key")
    server = http.server.HTTPServer(("127.0.0.1", 8443), Webhook)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    pod = json.load(call("GET", f"/api/v1/namespaces/{(ACCOUNT / 'namespace').read_text()}/pods/{sys.argv[1]}"))
    routes = Path("/proc/net/route").read_text().splitlines()[1:]
    status = {"account": pod["spec"]["serviceAccountName"], "routes": routes}
    for event in map(json.loads, call("GET", f"{APPS}?watch=1")):
        if event["type"] == "ADDED":
            call("PATCH", f"{APPS}/{event['object']['metadata']['name']}", json.dumps({"status": status})).read()


if __name__ == "__main__":
    main()
