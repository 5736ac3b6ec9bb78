{{/* The length leaves room for the suffixes of the Jobs. */}}
{{- define "paxosstore.fullname" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- $name | trunc 46 | trimSuffix "-" -}}
{{- end }}

{{- define "paxosstore.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the Jobs' pods, which the services must not select. */}}
{{- define "paxosstore.hookSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-hook
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The metadata of an object, without its name. The labels come last, so that a template can add more. */}}
{{- define "paxosstore.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "paxosstore.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "paxosstore.clientScheme" -}}
{{ if .Values.tls.enabled }}https{{ else }}http{{ end }}
{{- end }}

{{- define "paxosstore.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-root" (include "paxosstore.fullname" .)) }}
{{- end }}

{{- define "paxosstore.clientSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "paxosstore.fullname" .)) }}
{{- end }}

{{- define "paxosstore.peerSecret" -}}
{{ .Values.tls.peerSecretName | default (printf "%s-peer-tls" (include "paxosstore.fullname" .)) }}
{{- end }}

{{/* The ports of the service for clients. */}}
{{- define "paxosstore.clientPorts" -}}
- { name: client, port: 2379, protocol: TCP }
{{- if .Values.consul.enabled }}
- { name: consul, port: 8500, protocol: TCP }
- { name: dns-tcp, port: 8600, protocol: TCP }
- { name: dns-udp, port: 8600, protocol: UDP }
{{- end }}
{{- if .Values.zookeeper.enabled }}
- { name: zookeeper, port: 2181, protocol: TCP }
{{- end }}
{{- end }}

{{- define "paxosstore.quotaMi" -}}
{{ mul (regexFind "[0-9]+" .Values.size) (hasSuffix "Gi" .Values.size | ternary 1024 1) }}
{{- end }}

{{/* The claims of each pod, by name. */}}
{{- define "paxosstore.claims" -}}
{{- $quota := include "paxosstore.quotaMi" . -}}
{{- with .Values.persistence -}}
data:
  size: {{ .size | default (printf "%dMi" (max 1024 (mul 12 $quota))) }}
  class: {{ .storageClass | quote }}
{{- end }}
{{- with .Values.backups }}
{{- if and .enabled (not .existingClaim) }}
backups:
  size: {{ .size | default (printf "%dMi" (max 1024 (mul 2 $quota (add .keep 2)))) }}
  class: {{ .storageClass | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The claims in one line, by which prepare.sh detects a change. */}}
{{- define "paxosstore.volumes" -}}
{{- $claims := list -}}
{{- range $name, $claim := include "paxosstore.claims" . | fromYaml -}}
{{- $claims = append $claims (printf "%s %s %s" $name $claim.size $claim.class | trim) -}}
{{- end -}}
{{ join ", " $claims }}
{{- end }}

{{/* What the pods of the members and of the Jobs share. */}}
{{- define "paxosstore.pod" -}}
# The server reads variables that begin with PAXOSSTORE_ or ETCD_, and services of these names would set some.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "paxosstore.container" -}}
{{- with .Values.image -}}
{{- $repository := required "Set image.repository to your build of config/Dockerfile." .repository -}}
image: "{{ $repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{/* The namespace comes from the pod, so that a copy in another one never calls the original members. */}}
{{- define "paxosstore.env" -}}
{{- $name := include "paxosstore.fullname" . -}}
- { name: CHART_NAME, value: {{ $name | quote }} }
- name: CHART_NAMESPACE
  valueFrom:
    fieldRef: { fieldPath: metadata.namespace }
- name: CHART_DOMAIN
  value: {{ $name }}-members.$(CHART_NAMESPACE).svc.{{ .Values.clusterDomain }}
- name: CHART_SERVICE_URL
  value: {{ include "paxosstore.clientScheme" . }}://{{ $name }}.$(CHART_NAMESPACE).svc:2379
{{- end }}

{{/* What /chart/member and paxosctl need: variables, mounts and volumes. */}}
{{- define "paxosstore.memberEnv" -}}
{{ include "paxosstore.env" . }}
# The number is not in the pod's template, so that scaling restarts no pod.
- name: CHART_MEMBERS
  valueFrom:
    configMapKeyRef: { name: {{ include "paxosstore.fullname" . }}, key: members }
{{- if .Values.auth.enabled }}
- { name: PAXOSCTL_USER, value: root }
# Unlike a variable, a file follows its Secret while the pod runs.
- { name: PAXOSCTL_PASSWORD_FILE, value: /run/paxosstore/root/password }
{{- end }}
{{- if .Values.tls.enabled }}
- { name: PAXOSCTL_CACERT, value: /run/paxosstore/client-tls/ca.crt }
{{- end }}
{{- if .Values.tls.clientCertAuth }}
- { name: PAXOSCTL_CERT, value: /run/paxosstore/client-tls/tls.crt }
- { name: PAXOSCTL_KEY, value: /run/paxosstore/client-tls/tls.key }
{{- end }}
{{- end }}

{{- define "paxosstore.memberMounts" -}}
- { name: tmp, mountPath: /tmp }
- { name: chart, mountPath: /chart }
{{- if .Values.auth.enabled }}
- { name: root, mountPath: /run/paxosstore/root }
{{- end }}
{{- if .Values.tls.enabled }}
- { name: client-tls, mountPath: /run/paxosstore/client-tls }
{{- end }}
{{- end }}

{{- define "paxosstore.memberVolumes" -}}
- { name: tmp, emptyDir: {} }
- name: chart
  configMap: { name: {{ include "paxosstore.fullname" . }}, defaultMode: 0555 }
{{- if .Values.auth.enabled }}
- name: root
  secret: { secretName: {{ include "paxosstore.passwordSecret" . | quote }}, defaultMode: 0440 }
{{- end }}
{{- if .Values.tls.enabled }}
- name: client-tls
  secret: { secretName: {{ include "paxosstore.clientSecret" . | quote }}, defaultMode: 0440 }
{{- end }}
{{- end }}

{{/* A ServiceAccount with its rights. It takes a dictionary of root, name, rules and annotations. */}}
{{- define "paxosstore.account" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .name }}
  annotations: {{ toJson .annotations }}
  {{- include "paxosstore.metadata" .root | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .name }}
  annotations: {{ toJson .annotations }}
  {{- include "paxosstore.metadata" .root | nindent 2 }}
rules:
  {{- range .rules }}
  - {{ . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .name }}
  annotations: {{ toJson .annotations }}
  {{- include "paxosstore.metadata" .root | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }} }
subjects:
  - { kind: ServiceAccount, name: {{ .name }} }
{{- end }}

{{/* The start of a Job, up to its pod's spec. It takes a dictionary of root, name and hook. */}}
{{- define "paxosstore.job" -}}
{{- $digest := list .root.Values .root.Chart | toJson | sha256sum | trunc 8 -}}
apiVersion: batch/v1
kind: Job
metadata:
  # "kubectl apply" can't change a Job, so other values get another one.
  name: {{ include "paxosstore.fullname" .root }}-{{ .name }}-{{ $digest }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
  {{- include "paxosstore.metadata" .root | nindent 2 }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        {{- include "paxosstore.hookSelector" .root | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "paxosstore.pod" .root | nindent 6 }}
{{- end }}

{{- define "paxosstore.jobResources" -}}
requests: { cpu: 50m, memory: 128Mi }
limits: { memory: 128Mi }
{{- end }}
