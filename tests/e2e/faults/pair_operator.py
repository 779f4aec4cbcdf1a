"""An operator without any Kubernetes library, which gives each labelled ConfigMap two Secrets.

With the argument `buggy`, it takes the first Secret to mean that both exist. With `slow`, it pauses first.
With `port=N`, it listens on that port.
"""

import base64
import json
import os
import socket
import ssl
import sys
import tempfile
import time
import urllib.error
import urllib.request
from http.client import HTTPException

with open(os.environ["KUBECONFIG"], encoding="utf-8") as file:
    text = file.read()
if text.startswith("{"):
    config = json.loads(text)
else:
    from argosy._base import yaml_io

    config = yaml_io.load_kubeconfig(text.encode())
cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
tls = ssl.create_default_context(cadata=base64.b64decode(cluster["certificate-authority-data"]).decode())
with tempfile.NamedTemporaryFile() as identity:
    identity.write(base64.b64decode(user["client-certificate-data"]) + base64.b64decode(user["client-key-data"]))
    identity.flush()
    tls.load_cert_chain(identity.name)
listeners = [socket.create_server(("127.0.0.1", int(word[5:]))) for word in sys.argv if word.startswith("port=")]


def request(path: str, body: dict | None = None):
    url, data = f"{cluster['server']}/api/v1/namespaces/default/{path}", body and json.dumps(body).encode()
    return urllib.request.urlopen(
        urllib.request.Request(url, data, {"Content-Type": "application/json"}), context=tls
    )


def reconcile(metadata: dict) -> None:
    time.sleep(3 * ("slow" in sys.argv))
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": metadata["name"], "uid": metadata["uid"]}
    for half in ("left", "right"):
        try:
            request("secrets", {"metadata": {"name": f"{metadata['name']}-{half}", "ownerReferences": [owner]}})
        except urllib.error.HTTPError as error:
            if error.code != 409:
                raise
            if "buggy" in sys.argv:
                return


while True:
    try:
        for line in request("configmaps?watch=1&labelSelector=pair"):
            if (event := json.loads(line))["type"] == "ADDED":
                reconcile(event["object"]["metadata"])
    except (OSError, HTTPException) as error:
        print("retrying after", error)
        time.sleep(0.1)
