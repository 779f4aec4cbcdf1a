apiVersion: v2
name: app
description: The chart that all of the exam's applications share.
version: 1.0.0
