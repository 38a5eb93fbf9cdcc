apiVersion: v2
name: kvferry
description: A ring of replicas for Redis clients that loses no acknowledged write when a pod fails
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.27.0-0"
