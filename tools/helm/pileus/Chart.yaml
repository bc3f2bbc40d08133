apiVersion: v2
name: pileus
description: Object and block storage with S3, Swift and Cinder APIs, on one machine or three
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.25.0-0"
keywords: [s3, swift, object-storage, block-storage]
