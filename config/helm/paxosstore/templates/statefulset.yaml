{{- $name := include "paxosstore.fullname" . }}
{{- $client := include "paxosstore.clientScheme" . }}
{{- $quota := include "paxosstore.quotaMi" . }}
{{- $memory := dict "memory" (printf "%dMi" (max 512 (add 128 (mul 6 $quota)))) }}
{{- $requests := .Values.resources.requests | default dict | deepCopy }}
{{- $limits := merge (.Values.resources.limits | default dict | deepCopy) (pick $requests "memory") $memory }}
{{- $requests = merge $requests (pick $limits "memory") }}
{{- if and .Values.tls.clientCertAuth (not (and .Values.tls.enabled .Values.tls.secretName)) }}
{{- fail "tls.clientCertAuth needs a CA that can issue certificates: set tls.enabled and tls.secretName." }}
{{- end }}
{{- if and .Values.backups.bucket (not (and .Values.backups.enabled .Values.backups.recipientsSecret)) }}
{{- fail "backups.bucket needs backups.enabled, and backups.recipientsSecret: see docs/operate/containers.md." }}
{{- end }}
{{- $selector := include "paxosstore.selector" . | fromYaml }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  annotations:
    paxosstore/volumes: {{ include "paxosstore.volumes" . | quote }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ int .Values.members }}
  # No member is ready before the others run.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  selector:
    matchLabels:
      {{- include "paxosstore.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (deepCopy $selector) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "paxosstore.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      # A member that leaves the cluster needs the time after the pause.
      terminationGracePeriodSeconds: {{ add .Values.stopPauseSeconds 55 }}
      containers:
        - name: paxosstore
          {{- include "paxosstore.container" . | nindent 10 }}
          env:
            {{- include "paxosstore.memberEnv" . | nindent 12 }}
            - name: CHART_POD
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: CHART_WAIT_FOR_BACKUP
              valueFrom:
                configMapKeyRef: { name: {{ $name }}, key: waitForBackup }
            - name: PAXOSCTL_ENDPOINTS
              value: {{ $client }}://$(CHART_POD).$(CHART_DOMAIN):2379
            {{- if and .Values.backups.enabled .Values.backups.recipientsSecret }}
            - name: PAXOSSTORE_BACKUP_SIGNING_KEY_FILE
              value: /backup-keys/backup.signing.key
            - name: PAXOSSTORE_BACKUP_RECIPIENTS
              valueFrom:
                secretKeyRef: { name: {{ .Values.backups.recipientsSecret | quote }}, key: recipients }
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.backups.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ . | quote }} }
          {{- end }}
          command: [/chart/member, start]
          lifecycle:
            preStop:
              exec:
                command: [/chart/member, stop, "{{ int .Values.stopPauseSeconds }}"]
          args:
            - --name=$(CHART_POD)
            - --data-dir=/var/lib/paxosstore/data
            - --auto-bootstrap=false
            - --quota-backend-bytes={{ mul $quota 1048576 }}
            - --listen-client-urls={{ $client }}://0.0.0.0:2379
            - --advertise-client-urls=$(PAXOSCTL_ENDPOINTS)
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --listen-peer-urls=https://0.0.0.0:2380
            - --peer-cert-file=/run/paxosstore/peer-tls/tls.crt
            - --peer-key-file=/run/paxosstore/peer-tls/tls.key
            - --peer-trusted-ca-file=/run/paxosstore/peer-tls/ca.crt
            - --peer-client-cert-auth
            {{- if .Values.tls.enabled }}
            - --cert-file=/run/paxosstore/client-tls/tls.crt
            - --key-file=/run/paxosstore/client-tls/tls.key
            {{- end }}
            {{- if .Values.tls.clientCertAuth }}
            - --trusted-ca-file=/run/paxosstore/client-tls/ca.crt
            - --client-cert-auth
            {{- end }}
            {{- if .Values.backups.enabled }}
            - --backup-dir=/var/backups/paxosstore
            - --backup-interval={{ .Values.backups.interval }}
            - --backup-keep={{ int .Values.backups.keep }}
            {{- with .Values.backups.bucket }}
            - {{ print "--backup-bucket=" . | quote }}
            {{- end }}
            {{- end }}
            {{- if .Values.ui.enabled }}
            - --ui
            {{- end }}
            {{- if .Values.consul.enabled }}
            - --consul
            {{- end }}
            {{- if .Values.zookeeper.enabled }}
            - --zookeeper
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # The metrics port needs no certificate. /livez passes without a quorum, which a restart would not bring back.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {{ toJson $requests }}
            limits: {{ toJson $limits }}
          volumeMounts:
            {{- if and .Values.backups.enabled .Values.backups.recipientsSecret }}
            - { name: backup-keys, mountPath: /backup-keys, readOnly: true }
            {{- end }}
            {{- include "paxosstore.memberMounts" . | nindent 12 }}
            - { name: peer-tls, mountPath: /run/paxosstore/peer-tls }
            - { name: data, mountPath: /var/lib/paxosstore }
            {{- if .Values.backups.enabled }}
            - { name: backups, mountPath: /var/backups/paxosstore }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ hasKey . "labelSelector" | ternary . (merge (dict "labelSelector" (dict "matchLabels" $selector)) .) | toJson }}
        {{- end }}
      {{- end }}
      volumes:
        {{- if and .Values.backups.enabled .Values.backups.recipientsSecret }}
        - name: backup-keys
          secret: { secretName: {{ .Values.backups.recipientsSecret | quote }}, defaultMode: 0440 }
        {{- end }}
        {{- include "paxosstore.memberVolumes" . | nindent 8 }}
        - name: peer-tls
          secret: { secretName: {{ include "paxosstore.peerSecret" . | quote }}, defaultMode: 0440 }
        {{- if and .Values.backups.enabled .Values.backups.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ .Values.backups.existingClaim | quote }} }
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "paxosstore.selector" . | nindent 20 }}
        {{- end }}
  volumeClaimTemplates:
    {{- range $volume, $claim := include "paxosstore.claims" . | fromYaml }}
    - metadata:
        name: {{ $volume }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.class }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $claim.size }}
    {{- end }}
