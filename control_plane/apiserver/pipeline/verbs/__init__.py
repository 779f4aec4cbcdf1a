"""The handlers of the API verbs for stored resources. `pipeline.py` calls them after authorization."""
