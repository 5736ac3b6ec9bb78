{{/* The length leaves room for "-members" and for the revision hash in the pods' labels. */}}
{{- define "paxosstore.fullname" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "paxosstore.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "paxosstore.labels" -}}
{{ include "paxosstore.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The domain in which the headless service gives each pod a name. */}}
{{- define "paxosstore.domain" -}}
{{ include "paxosstore.fullname" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "paxosstore.clientScheme" -}}
{{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end }}

{{- define "paxosstore.peerScheme" -}}
{{ if or .Values.tls.peerSecretName .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end }}

{{- define "paxosstore.initialCluster" -}}
{{- $members := list -}}
{{- range until (int .Values.members) -}}
{{- $name := printf "%s-%d" (include "paxosstore.fullname" $) . -}}
{{- $url := printf "%s://%s.%s:2380" (include "paxosstore.peerScheme" $) $name (include "paxosstore.domain" $) -}}
{{- $members = append $members (printf "%s=%s" $name $url) -}}
{{- end -}}
{{- join "," $members -}}
{{- end }}

{{- define "paxosstore.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ . | quote }}
{{- end }}
resources:
  requests:
    storage: {{ .size | quote }}
{{- end }}
