image:
  # Required. No public image exists: build config/Dockerfile and push the image to your registry.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# 3 members tolerate one failure, and 5 tolerate two. The number is fixed at installation, because scaling a StatefulSet
# does not change the membership.
members: 3

clusterDomain: cluster.local

# Each member's data volume. It needs six times the quota, which is 2 GiB by default.
persistence:
  size: 16Gi
  storageClass: ""

# TLS for clients and between members. Peer TLS can't be enabled or disabled after installation.
tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it. Empty disables TLS. The certificate needs the
  # usages server auth and client auth, and the names FULLNAME.NAMESPACE.svc and
  # *.FULLNAME-members.NAMESPACE.svc.CLUSTERDOMAIN.
  secretName: ""
  # Another Secret of that form for the peer port. Set it if the CA also issues certificates to clients, because every
  # holder of such a certificate could pose as a member.
  peerSecretName: ""
  # Requires a certificate of that CA from each client.
  clientCertAuth: false

backups:
  enabled: false
  interval: 1h
  keep: 24
  # A ReadWriteMany claim that all members share. Without it each member gets a volume of its own, which Kubernetes
  # can add only at installation.
  existingClaim: ""
  size: 64Gi
  storageClass: ""

# The dashboard, at /ui/ on the client port. Without TLS, open it through "kubectl port-forward".
ui:
  enabled: false

# Consul's HTTP API on port 8500, and its DNS on port 8600.
consul:
  enabled: false

# ZooKeeper's protocol on port 2181.
zookeeper:
  enabled: false

# More flags of paxosstore, such as --auto-compaction-retention=1h.
extraArgs: []

# A member needs six times its quota, and at least 512 MB.
resources:
  requests:
    cpu: 250m
    memory: 512Mi

podAnnotations: {}
nodeSelector: {}
tolerations: []
# Replaces the default, which prefers a different node for each member.
affinity: {}
