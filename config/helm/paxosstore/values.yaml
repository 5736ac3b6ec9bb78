# docs/operate/containers.md has the procedures. NAME below is the name of the StatefulSet.

image:
  # Required. No public image exists: build config/Dockerfile and push the image to your registry.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  # Such as sha256:0123...; it takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# 1, 3, 5 or 7. Three members tolerate one failure, and five tolerate two. An upgrade may change the number.
members: 3

# The quota of the store, in Mi or Gi. The memory and the volumes follow from it. That memory suffices even if all
# values are small; a store of large ones needs less (docs/operate/sizing.md).
size: 256Mi

# The pods bootstrap no empty cluster, and wait until you give them a backup.
waitForBackup: false

persistence:
  # Defaults to 12 times the size: a member needs half of that. The rest holds history files and data set aside.
  size: ""
  storageClass: ""

backups:
  enabled: true
  interval: 1h
  # The backups on each pod's volume. A bucket keeps older ones.
  keep: 6
  # A Secret whose key "recipients" has what "paxosctl snapshot keygen" prints (age1...); separate several with commas.
  # The backups are encrypted to these keys. Its key "backup.signing.key" has that file of keygen, which signs them.
  recipientsSecret: ""
  # Such as s3://backups/production?endpoint=https://s3.example.com. It needs recipientsSecret.
  bucket: ""
  # A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # A ReadWriteMany claim that all members share. Without it each member gets a volume of its own.
  existingClaim: ""
  # Defaults to twice the size for each backup, and for two more while one is written.
  size: ""
  storageClass: ""

auth:
  # The pods add the user root and enable authentication. They change the members as root, so set this to false only
  # for a store without users.
  enabled: true
  # A Secret with root's password under the key "password". Without it the chart generates the Secret NAME-root.
  existingSecret: ""

tls:
  # TLS on the client port. Peers always use TLS.
  enabled: true
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it, for the names NAME.NAMESPACE.svc and
  # *.NAME-members.NAMESPACE.svc.CLUSTERDOMAIN. Without it the chart generates the Secret NAME-tls.
  secretName: ""
  # More host names and IP addresses for the generated certificate, such as a load balancer's. An existing one stays.
  extraNames: []
  extraAddresses: []
  # Requires a certificate of that Secret's CA from each client. The Secret's own then needs the usage client auth too.
  clientCertAuth: false
  # The same for the peer port, with the usages server auth and client auth; the default is the generated NAME-peer-tls.
  # Its CA must issue no other certificates, because every holder could pose as a member.
  peerSecretName: ""

networkPolicy:
  # Only members reach the peer port.
  enabled: true
  # The "from" of the rule for the other ports. Empty admits everybody.
  clients: []
  # More rules, such as for a port that extraArgs opens.
  extraIngress: []

service:
  type: ClusterIP
  annotations: {}

# The dashboard, at /ui/ on the client port.
ui:
  enabled: false

# Consul's HTTP API on port 8500, and its DNS on port 8600.
consul:
  enabled: false

# ZooKeeper's protocol on port 2181.
zookeeper:
  enabled: false

# Both need the Prometheus operator, and the rules need the PodMonitor. Set the labels that your Prometheus selects.
monitoring:
  podMonitor: false
  alertRules: false
  labels: {}

# With OnDelete an upgrade restarts no pod: you delete them, in the order that you choose.
updateStrategy: RollingUpdate

# How long a pod still serves after it has left the service.
stopPauseSeconds: 5

# The request and the limit of memory default to six times the size plus 128Mi, and at least 512Mi.
resources:
  requests:
    cpu: 100m

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# More flags of paxosstore, such as --auto-compaction-retention=1h.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# More containers in each member's pod.
sidecars: []

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
# Such as the role with which the members write to the bucket.
serviceAccountAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Replaces the default, which prefers a different node for each member.
affinity: {}
# Such as [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}]. The labelSelector
# defaults to the members.
topologySpreadConstraints: []
