{apiVersion: v1, kind: ConfigMap, metadata: {name: book}}
---
{apiVersion: example.com/v1, kind: Entry, metadata: {name: office}, spec: {number: "100"}}
---
{apiVersion: example.com/v1, kind: Entry, metadata: {name: workshop}, spec: {number: "200"}}
