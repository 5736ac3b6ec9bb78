{{- $name := include "paxosstore.fullname" . }}
{{- $rule := printf "{ apiGroups: [''], resources: [configmaps], resourceNames: [%s], verbs: [get] }" $name }}
{{- include "paxosstore.account" (dict "root" . "name" $name "rules" (list $rule) "annotations" dict) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
data:
  members: "{{ int .Values.members }}"
  waitForBackup: "{{ .Values.waitForBackup }}"
  member: |
    {{- print (.Files.Get "files/common.sh") (.Files.Get "files/member.sh") | nindent 4 }}
