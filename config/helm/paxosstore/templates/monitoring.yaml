{{- $name := include "paxosstore.fullname" . }}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "paxosstore.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
{{- end }}
{{- if .Values.monitoring.alertRules }}
{{- if not .Values.monitoring.podMonitor }}
{{- fail "The alert rules select the job of the PodMonitor: set monitoring.podMonitor too." }}
{{- end }}
{{- /* The file's rules would also cover other releases, and the etcd of Kubernetes. */}}
{{- $job := printf "job=\"%s/%s\"" .Release.Namespace $name }}
{{- $rules := .Files.Get "files/prometheus-alerts.yml" | replace "job=~\".*(etcd|paxosstore).*\"" $job }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
