{{- $name := include "paxosstore.fullname" . }}
{{- $client := include "paxosstore.clientScheme" . }}
{{- $peerSecret := .Values.tls.peerSecretName | default .Values.tls.secretName }}
{{- $repository := required "Set image.repository to your build of config/Dockerfile." .Values.image.repository }}
{{- if lt (int .Values.members) 1 }}
{{- fail "Set members to 1, 3 or 5." }}
{{- end }}
{{- if and .Values.tls.clientCertAuth (not .Values.tls.secretName) }}
{{- fail "tls.clientCertAuth needs TLS: set tls.secretName." }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and .spec.replicas (ne (int .spec.replicas) (int $.Values.members)) }}
{{- fail (printf "Scaling does not change the membership: keep members at %v." .spec.replicas) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "paxosstore.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ int .Values.members }}
  # No member is ready before the others run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "paxosstore.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "paxosstore.selector" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # The server reads variables that begin with PAXOSSTORE_ or ETCD_, and services of these names would set some.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: paxosstore
          image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # The defaults of paxosctl, for "kubectl exec". The certificate lacks the loopback address.
            - name: PAXOSCTL_ENDPOINTS
              value: {{ $client }}://$(POD_NAME).{{ include "paxosstore.domain" . }}:2379
            {{- if .Values.tls.secretName }}
            - { name: PAXOSCTL_CACERT, value: /run/paxosstore/client-tls/ca.crt }
            {{- end }}
            {{- if .Values.tls.clientCertAuth }}
            - { name: PAXOSCTL_CERT, value: /run/paxosstore/client-tls/tls.crt }
            - { name: PAXOSCTL_KEY, value: /run/paxosstore/client-tls/tls.key }
            {{- end }}
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/paxosstore/data
            - --listen-client-urls={{ $client }}://0.0.0.0:2379
            - --advertise-client-urls={{ $client }}://$(POD_NAME).{{ include "paxosstore.domain" . }}:2379
            - --listen-peer-urls={{ include "paxosstore.peerScheme" . }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --initial-cluster={{ include "paxosstore.initialCluster" . }}
            {{- if .Values.tls.secretName }}
            - --cert-file=/run/paxosstore/client-tls/tls.crt
            - --key-file=/run/paxosstore/client-tls/tls.key
            {{- end }}
            {{- if .Values.tls.clientCertAuth }}
            - --trusted-ca-file=/run/paxosstore/client-tls/ca.crt
            - --client-cert-auth
            {{- end }}
            {{- if $peerSecret }}
            - --peer-cert-file=/run/paxosstore/peer-tls/tls.crt
            - --peer-key-file=/run/paxosstore/peer-tls/tls.key
            - --peer-trusted-ca-file=/run/paxosstore/peer-tls/ca.crt
            - --peer-client-cert-auth
            {{- end }}
            {{- if .Values.backups.enabled }}
            - --backup-dir=/var/backups/paxosstore
            - --backup-interval={{ .Values.backups.interval }}
            - --backup-keep={{ int .Values.backups.keep }}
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
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/paxosstore }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.backups.enabled }}
            - { name: backups, mountPath: /var/backups/paxosstore }
            {{- end }}
            {{- if .Values.tls.secretName }}
            - { name: client-tls, mountPath: /run/paxosstore/client-tls, readOnly: true }
            {{- end }}
            {{- if $peerSecret }}
            - { name: peer-tls, mountPath: /run/paxosstore/peer-tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if and .Values.backups.enabled .Values.backups.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ .Values.backups.existingClaim | quote }} }
        {{- end }}
        {{- with .Values.tls.secretName }}
        - name: client-tls
          secret: { secretName: {{ . | quote }}, defaultMode: 0440 }
        {{- end }}
        {{- with $peerSecret }}
        - name: peer-tls
          secret: { secretName: {{ . | quote }}, defaultMode: 0440 }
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
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "paxosstore.claim" .Values.persistence | nindent 8 }}
    {{- if and .Values.backups.enabled (not .Values.backups.existingClaim) }}
    - metadata:
        name: backups
      spec:
        {{- include "paxosstore.claim" .Values.backups | nindent 8 }}
    {{- end }}
