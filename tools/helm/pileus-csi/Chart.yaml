apiVersion: v2
name: pileus-csi
description: The CSI driver for volumes of Pileus
type: application
version: 0.8.0
appVersion: 0.8.0
# Older kubelets send a socket's path as the gRPC authority, which is not valid HTTP/2.
kubeVersion: ">=1.29.0-0"
keywords: [csi, block-storage]
