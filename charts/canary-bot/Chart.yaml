apiVersion: v2
name: canary-bot
description: Measures the network between your nodes and tells you what is broken
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.25.0-0"
keywords: [network, monitoring, latency, mesh, prometheus]
annotations:
  artifacthub.io/license: Apache-2.0
