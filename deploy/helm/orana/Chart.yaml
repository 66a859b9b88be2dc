apiVersion: v2
name: orana
description: A registry and config center for the clients of ZooKeeper, Nacos, Eureka and Dubbo
type: application
version: 0.1.0
appVersion: "0.1.0"
kubeVersion: ">= 1.25.0-0"
keywords: [registry, dubbo, zookeeper, nacos, eureka]
