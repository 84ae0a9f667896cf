# A layout sets these values. Helm renders "container", "volumes" and "configFile" as templates.
container:
  # Without a request, etcd gets a hundredth of the API server's share of a busy node, and misses its timeouts.
  resources: {requests: {cpu: 50m}}
volumes: []
configFile: ""       # the configuration file of one member; "": there is none
podSecurityContext: {}
podManagementPolicy: Parallel
gracePeriod: 5       # seconds
scheme: http
suffix: ""           # of the peers' host names, after POD.SERVICE
certificates: false  # create the Secrets for TLS
rootPassword: ""
publishUnready: true # the headless Service has the names of pods that are not ready

# Tests set these values.
generation: 0        # a new value restarts the pods
labels: {}           # of the StatefulSet
annotations: {}      # of the StatefulSet
ownerReferences: []
disasterRecovery: false
emptyDir: false
whenScaled: Retain
quirk: ""            # of the scripts: idle-hook, temporary-etcd or endless-trial
