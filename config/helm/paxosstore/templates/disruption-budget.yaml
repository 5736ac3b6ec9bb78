{{- /* Fewer members tolerate no failure, so a budget would either block every drain or protect nothing. */ -}}
{{- if ge (int .Values.members) 3 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "paxosstore.fullname" . }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "paxosstore.selector" . | nindent 6 }}
{{- end }}
