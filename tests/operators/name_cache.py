"""An operator on the official client that ignores an Ensemble if it missed the deletion of one with the same name.

It remembers the names that it has set up, and forgets one when its DELETED event arrives. Its finalizer guarantees
that it sees the deletion begin, but not that last event. The fix remembers UIDs.
"""

import logging
import time

from common import FIXED, GROUP, VERSION
from kubernetes import client, watch
from urllib3.exceptions import HTTPError
from with_client import core, custom, set_finalizers, write_config_map

FINALIZER = "example.com/delete-config"
set_up: set[str] = set()


def handle(event_type: str, ensemble: dict) -> None:
    metadata = ensemble["metadata"]
    name, namespace, finalizers = metadata["name"], metadata["namespace"], metadata.get("finalizers", [])
    key = metadata["uid"] if FIXED else name
    if event_type == "DELETED":
        set_up.discard(key)
    elif "deletionTimestamp" in metadata:
        core.delete_collection_namespaced_config_map(namespace, field_selector=f"metadata.name={name}")
        set_finalizers("ensembles", ensemble, [other for other in finalizers if other != FINALIZER])
    elif FINALIZER not in finalizers:
        set_finalizers("ensembles", ensemble, [*finalizers, FINALIZER])
    elif key not in set_up:
        write_config_map(namespace, name, {"ensemble": name})
        set_up.add(key)


def handle_with_retries(event_type: str, ensemble: dict) -> None:
    """Retry failed requests without leaving the watch, so that they lose no events."""
    while True:
        try:
            handle(event_type, ensemble)
            return
        except (client.ApiException, HTTPError) as error:
            if getattr(error, "status", 0) in (404, 409):
                return  # The Ensemble has changed, so another event follows.
            logging.warning("retrying after an error: %s", error)
        time.sleep(0.2)


while True:
    try:
        for event in watch.Watch().stream(custom.list_cluster_custom_object, GROUP, VERSION, "ensembles"):
            handle_with_retries(event["type"], event["object"])
    except (client.ApiException, HTTPError) as error:
        logging.warning("watching again after an error: %s", error)
    time.sleep(0.2)
