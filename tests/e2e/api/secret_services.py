"""Stand-ins for services that deliver secrets to pods. They run in a pod and use the API as the real ones do.

    secret_services.py DIRECTORY WEBHOOK_PORT SECRETS_PORT

- A secrets server with the two calls of Vault's HTTP API that an agent needs: logging in with a pod's token, which it
  validates with a TokenReview, and reading a secret.
- An injector: a webhook that adds an init container, which makes these two calls, to annotated pods. Its second hook
  sets the class of load balancers using the older AdmissionReview version, as a cloud's controller does.
- An unsealer: a controller that creates a Secret from each SealedSecret. Values are only reversed, not encrypted.
"""

import base64
import http.server
import json
import secrets
import ssl
import sys
import threading
import time
import urllib.request
from pathlib import Path

SERVICE_ACCOUNT_DIR = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SEALED_SECRETS_API = "/apis/secrets.example.com/v1"
STORED_SECRETS = {"/v1/secret/data/db": {"password": "open-sesame"}}
AGENT_SCRIPT = """
jwt=$(cat /var/run/secrets/kubernetes.io/serviceaccount/token)
value() { sed 's/.*"'$1'": "\\([^"]*\\)".*/\\1/'; }
wget -qO /tmp/login --post-data '{"role": "app", "jwt": "'$jwt'"}' $SERVER/v1/auth/kubernetes/login
wget -qO /tmp/read --header "X-Vault-Token: $(value client_token </tmp/login)" $SERVER/v1/$SECRET
value password </tmp/read >/vault/secrets/password
"""
tokens: set[str] = set()


def namespace() -> str:
    return (SERVICE_ACCOUNT_DIR / "namespace").read_text()


def call_api(method: str, path: str, body: object = None, kind: str = "json"):
    headers = {
        "Authorization": f"Bearer {(SERVICE_ACCOUNT_DIR / 'token').read_text()}",
        "Content-Type": f"application/{kind}",
    }
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"https://kubernetes.default.svc{path}", data, headers, method=method)
    return urllib.request.urlopen(request, context=ssl.create_default_context(cafile=SERVICE_ACCOUNT_DIR / "ca.crt"))


def log_in(payload: dict) -> tuple[int, dict]:
    """Handle a Vault login. A role may be used only by the service account with the same name."""
    review = {"spec": {"token": payload["jwt"]}}
    status = json.load(call_api("POST", "/apis/authentication.k8s.io/v1/tokenreviews", review))["status"]
    if status.get("user", {}).get("username") != f"system:serviceaccount:{namespace()}:{payload['role']}":
        return 403, {"errors": ["permission denied"]}
    tokens.add(token := secrets.token_hex())
    return 200, {"auth": {"client_token": token, "lease_duration": 3600, "renewable": False}}


def build_injection_patch(pod: dict) -> list[dict]:
    secret = pod["metadata"].get("annotations", {}).get("secrets.example.com/inject")
    if not secret:
        return []
    first, mount = pod["spec"]["containers"][0], {"name": "injected", "mountPath": "/vault/secrets"}
    variables = {"SERVER": f"http://secrets.{namespace()}.svc:8200", "SECRET": secret}
    agent = {
        "name": "agent",
        "image": first["image"],
        "command": ["sh", "-ec", AGENT_SCRIPT],
        "env": [{"name": name, "value": value} for name, value in variables.items()],
        # The token's volume is there already: built-in admission runs before webhooks.
        "volumeMounts": [*first["volumeMounts"], mount],
        "securityContext": {"runAsUser": 100, "runAsGroup": 1000, "capabilities": {"drop": ["ALL"]}},
    }
    return [
        {"op": "add", "path": "/spec/volumes/-", "value": {"name": "injected", "emptyDir": {"medium": "Memory"}}},
        {"op": "add", "path": "/spec/containers/0/volumeMounts/-", "value": mount},
        {"op": "add", "path": "/spec/initContainers", "value": [agent]},
    ]


def build_load_balancer_class_patch(service: dict) -> list[dict]:
    if service["spec"]["type"] != "LoadBalancer":
        return []
    return [{"op": "add", "path": "/spec/loadBalancerClass", "value": "example.com/cloud"}]


def handle_admission_review(review: dict) -> tuple[int, dict]:
    request = review["request"]
    patch = {"Pod": build_injection_patch, "Service": build_load_balancer_class_patch}[request["kind"]["kind"]](
        request["object"]
    )
    response = {"uid": request["uid"], "allowed": True}
    if patch:
        response |= {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}
    return 200, {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        payload = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_json(*(log_in if self.path == "/v1/auth/kubernetes/login" else handle_admission_review)(payload))

    def do_PUT(self) -> None:
        self.do_POST()

    def do_GET(self) -> None:
        if self.headers["X-Vault-Token"] not in tokens:
            self.send_json(403, {"errors": ["permission denied"]})
        elif self.path in STORED_SECRETS:
            self.send_json(200, {"data": {"data": STORED_SECRETS[self.path], "metadata": {"version": 1}}})
        else:
            self.send_json(404, {"errors": []})

    def send_json(self, code: int, content: dict) -> None:
        body = json.dumps(content).encode()
        self.send_response(code)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def unseal(sealed: dict) -> None:
    about, where = sealed["metadata"], f"namespaces/{namespace()}"
    if sealed.get("status", {}).get("observedGeneration") == about["generation"] or "deletionTimestamp" in about:
        return
    owner = {key: sealed[key] for key in ("apiVersion", "kind")} | {key: about[key] for key in ("name", "uid")}
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": about["name"], "ownerReferences": [{**owner, "controller": True}]},
        "data": {key: base64.b64encode(text[::-1].encode()).decode() for key, text in sealed["spec"].items()},
    }
    call_api("PATCH", f"/api/v1/{where}/secrets/{about['name']}?fieldManager=unsealer", secret, "apply-patch+yaml")
    status = {"status": {"observedGeneration": about["generation"]}}
    call_api(
        "PATCH", f"{SEALED_SECRETS_API}/{where}/sealedsecrets/{about['name']}/status", status, "merge-patch+json"
    )


def watch_sealed_secrets() -> None:
    while True:
        try:
            for line in call_api("GET", f"{SEALED_SECRETS_API}/namespaces/{namespace()}/sealedsecrets?watch=1"):
                event = json.loads(line)
                if event["type"] in ("ADDED", "MODIFIED"):
                    unseal(event["object"])
        except OSError as error:
            print(error, flush=True)
            time.sleep(0.2)


if __name__ == "__main__":
    folder, webhook_port, secrets_port = sys.argv[1:]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{folder}/tls.crt", f"{folder}/tls.key")
    plain, hooks = (
        http.server.ThreadingHTTPServer(("", int(port)), Handler) for port in (secrets_port, webhook_port)
    )
    hooks.socket = context.wrap_socket(hooks.socket, server_side=True, do_handshake_on_connect=False)
    for work in (plain.serve_forever, watch_sealed_secrets):
        threading.Thread(target=work, daemon=True).start()
    hooks.serve_forever()
