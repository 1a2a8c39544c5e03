# Number of nodes: 1, or 3 and more. Change it with "helm upgrade", never with "kubectl scale". See docs/operate/helm.md.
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

# A copy of the whole cluster in an object store. See docs/operate/bucket.md.
bucket:
  # s3://NAME/PREFIX. Empty for no copy.
  url: ""
  # What a new cluster does if the bucket has data. "takeover" restores it, and fences the cluster that has written it. "copy" restores
  # it, and never writes to it. Empty refuses to start.
  restore: ""
  region: ""
  # Only for other stores than AWS.
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Not needed with a role.
  existingSecret: ""
  # For a role of the pods, for example "eks.amazonaws.com/role-arn: ARN". The chart creates the account, unless you name your own.
  serviceAccountAnnotations: {}
  existingServiceAccount: ""
  # AES256 or aws:kms. Default: that of the bucket.
  encryption: ""
  kmsKeyId: ""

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
# "cluster.name: production" and "cluster.color: red" mark every page of the console.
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
