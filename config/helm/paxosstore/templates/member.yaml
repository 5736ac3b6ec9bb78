{{- $name := include "paxosstore.fullname" . }}
{{- /* A server-side apply names its object, so the pods can create no other ConfigMap. */}}
{{- $rule := "{ apiGroups: [''], resources: [configmaps], resourceNames: [%s], verbs: [%s] }" }}
{{- $rules := list (printf $rule $name "get") (printf $rule (print $name "-bootstrapped") "get, create, patch") }}
{{- $annotations := .Values.serviceAccountAnnotations | default dict }}
{{- include "paxosstore.account" (dict "root" . "name" $name "rules" $rules "annotations" $annotations) }}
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
