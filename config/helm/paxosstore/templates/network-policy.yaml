{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "paxosstore.fullname" . }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "paxosstore.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "paxosstore.selector" . | nindent 14 }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "paxosstore.hookSelector" . | nindent 14 }}
      ports:
        - { port: 2379, protocol: TCP }
        - { port: 2381, protocol: TCP }
    - ports:
        - { port: 2381, protocol: TCP }
        {{- range include "paxosstore.clientPorts" . | fromYamlArray }}
        - { port: {{ .port }}, protocol: {{ .protocol }} }
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
    {{- range .Values.networkPolicy.extraIngress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
