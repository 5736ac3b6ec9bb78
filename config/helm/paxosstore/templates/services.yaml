apiVersion: v1
kind: Service
metadata:
  name: {{ include "paxosstore.fullname" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "paxosstore.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A member becomes ready only after it has reached the others by name.
  publishNotReadyAddresses: true
  selector:
    {{- include "paxosstore.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "paxosstore.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "paxosstore.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "paxosstore.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379 }
    {{- if .Values.consul.enabled }}
    - { name: consul, port: 8500 }
    - { name: dns-tcp, port: 8600 }
    - { name: dns-udp, port: 8600, protocol: UDP }
    {{- end }}
    {{- if .Values.zookeeper.enabled }}
    - { name: zookeeper, port: 2181 }
    {{- end }}
