apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aesgcm: {keys: [{name: key3, secret: 9DEb9XT3bERPELH8Kr3o8h81CdbWVnfGGEQWj+rkFDM=}]}
  - secretbox: {keys: [{name: key2, secret: hLVdncPgbRiAvYNAufTxIf0/zANQZlsQcn7rW3mXfe4=}]}
  - aescbc: {keys: [{name: key1, secret: w0ei2auiiP66X2cV9hAm6J1yUrjoWa3sWMWln326nb0=}]}
  - identity: {}
