apiVersion: apps/v1
kind: StatefulSet
metadata: { name: tally }
spec:
  replicas: 3
  serviceName: tally
  # The first start needs all members, so no pod may wait until another is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: tally }
  template:
    metadata:
      labels: { app: tally }
    spec:
      # The pause before the stop, Akka's handover of singletons and shards, and the member's stop.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        fsGroup: 1654
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: tally }
      containers:
        - name: tally
          image: REGISTRY/tally:1
          env:
            - name: Akka__Host
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - { name: PAXOSCTL_CACERT, value: /etc/tally/ca.crt }
            - { name: PAXOSCTL_CERT, value: /etc/tally/root.crt }
            - { name: PAXOSCTL_KEY, value: /etc/tally/root.key }
          startupProbe:
            httpGet: { path: /healthz/live, port: 8080 }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz/live, port: 8080 }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /healthz/ready, port: 8080 }
            periodSeconds: 2
            timeoutSeconds: 6
          lifecycle:
            # The service needs a moment to stop sending requests to this pod.
            preStop:
              sleep: { seconds: 5 }
          resources:
            requests: { cpu: 200m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/tally }
            - { name: tls, mountPath: /etc/tally }
      volumes:
        - name: tls
          secret: { secretName: tally-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
---
apiVersion: v1
kind: Service
metadata: { name: tally }
spec:
  clusterIP: None
  # A member becomes ready only after it has reached the others by their names, such as tally-0.tally.
  publishNotReadyAddresses: true
  selector: { app: tally }
---
apiVersion: v1
kind: Service
metadata: { name: tally-web }
spec:
  selector: { app: tally }
  ports: [{ port: 80, targetPort: 8080 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: tally }
spec:
  # A drain of Kubernetes nodes must not stop two members at once.
  maxUnavailable: 1
  selector:
    matchLabels: { app: tally }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: tally }
spec:
  podSelector:
    matchLabels: { app: tally }
  # Only these pods may reach Akka's port and those of the store.
  ingress:
    - from: [{ podSelector: { matchLabels: { app: tally } } }]
    - ports: [{ port: 8080 }]
