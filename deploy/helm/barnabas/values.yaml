# Number of nodes: 1, or 3 and more. Change it with "helm upgrade", never with "kubectl scale". See docs/helm.md.
replicas: 3

image:
  repository: barnabas
  # Default: the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

security:
  # TLS, logins and ACLs. Cannot change after the installation.
  enabled: true
  # A Secret with the files of "barnabas secrets init". By default, the chart creates one. Cannot change after the installation.
  existingSecret: ""
  # More names for the certificates of the nodes.
  hostNames: []

schemaRegistry:
  enabled: false

networkPolicy:
  # Lets only the pods of this release reach the port between nodes. Needs a network plugin that enforces policies.
  enabled: true
  # Who may reach the other ports, in the format of "from" in a NetworkPolicy. Default: everyone.
  clients: []

# The volume of each node. Cannot change after the installation.
storage:
  size: 10Gi
  # Default: the default storage class.
  className: ""

# Broker settings by name, for example "log.retention.hours: 24". Everyone who can read the pods can read them.
settings: {}
# More variables for the nodes, in the format of Kubernetes. Use them for settings that come from a Secret.
extraEnv: []

# Longest time for which a pod delays its stop while the other nodes cannot take over.
stopWaitSeconds: 120

resources:
  requests: { cpu: 250m, memory: 256Mi }
  limits: { memory: 512Mi }

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
clusterDomain: cluster.local
