"""An operator on the official client that stops watching after a 429 (nolar/kopf#1011).

Its watcher retries server and connection errors, but treats client errors as permanent. The thread ends and the
process lives on. The fix retries 429 too.
"""

import logging
import threading
import time

from common import FIXED, GROUP, VERSION
from kubernetes import client, watch
from urllib3.exceptions import HTTPError
from with_client import write_config_map

RETRIED_CLIENT_ERRORS = (409, 410, 429) if FIXED else (409, 410)


def watch_alerts() -> None:
    configuration = client.Configuration.get_default_copy()
    configuration.retries = 0  # This loop does the retrying.
    list_alerts = client.CustomObjectsApi(client.ApiClient(configuration)).list_cluster_custom_object
    while True:
        try:
            for event in watch.Watch().stream(list_alerts, GROUP, VERSION, "alerts"):
                metadata, spec = event["object"]["metadata"], event["object"]["spec"]
                if event["type"] != "DELETED":
                    write_config_map(metadata["namespace"], metadata["name"], {"rule": spec["expression"]})
        except client.ApiException as error:
            if 400 <= error.status < 500 and error.status not in RETRIED_CLIENT_ERRORS:
                raise
            logging.warning("watching again after status %s", error.status)
        except HTTPError as error:
            logging.warning("watching again after a connection error: %s", error)
        time.sleep(0.2)


threading.Thread(target=watch_alerts, daemon=True).start()
threading.Event().wait()
