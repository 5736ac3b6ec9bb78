apiVersion: v2
name: paxosstore
description: A coordination store for the clients of etcd, Consul and ZooKeeper (this chart is a preview)
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.23.0-0"
