"""Helpers for the sample operators that use the official Python client, including an informer like client-go's."""

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass

from common import GROUP, VERSION
from kubernetes import client, config, watch
from urllib3.exceptions import HTTPError

config.load_kube_config()
core, custom = client.CoreV1Api(), client.CustomObjectsApi()


@dataclass
class Tombstone:
    """Stands for an object whose deletion the watch missed, like client-go's DeletedFinalStateUnknown."""

    last_seen: dict


def write_config_map(namespace: str, name: str, data: dict[str, str]) -> None:
    """Replace a ConfigMap, or create it if it does not exist."""
    body = {"metadata": {"name": name}, "data": data}
    try:
        core.replace_namespaced_config_map(name, namespace, body)
    except client.ApiException as error:
        if error.status != 404:
            raise
        core.create_namespaced_config_map(namespace, body)


def set_finalizers(plural: str, obj: dict, finalizers: list[str]) -> None:
    """Replace the finalizers of a custom resource. This conflicts if the object has changed since it was read."""
    metadata = {**obj["metadata"], "finalizers": finalizers}
    body = {**obj, "metadata": metadata}
    custom.replace_namespaced_custom_object(GROUP, VERSION, metadata["namespace"], plural, metadata["name"], body)


def run_informer(plural: str, changed: Callable[[dict], None], deleted: Callable = lambda _obj: None) -> None:
    """List and watch a custom resource forever. After an API error, list again and deliver every object again."""
    known: dict[str, dict] = {}
    # As in client-go, the first list may be served from the API server's cache.
    list_options = {"resource_version": "0"}
    while True:
        try:
            listed = custom.list_cluster_custom_object(GROUP, VERSION, plural, **list_options)
            list_options = {}
            current = {obj["metadata"]["uid"]: obj for obj in listed["items"]}
            for uid in known.keys() - current.keys():
                deleted(Tombstone(known.pop(uid)))
            known = current
            for obj in current.values():
                changed(obj)
            since = listed["metadata"]["resourceVersion"]
            stream = watch.Watch().stream
            for event in stream(custom.list_cluster_custom_object, GROUP, VERSION, plural, resource_version=since):
                obj = event["object"]
                if event["type"] == "DELETED":
                    known.pop(obj["metadata"]["uid"], None)
                    deleted(obj)
                else:
                    known[obj["metadata"]["uid"]] = obj
                    changed(obj)
        except (client.ApiException, HTTPError) as error:
            logging.warning("listing %s again after an error: %s", plural, error)
            time.sleep(0.2)
