"""The controller that chooses the pods of each PodFault."""
