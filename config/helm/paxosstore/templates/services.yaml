apiVersion: v1
kind: Service
metadata:
  name: {{ include "paxosstore.fullname" . }}-members
  {{- include "paxosstore.metadata" . | nindent 2 }}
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
  annotations: {{ toJson .Values.service.annotations }}
  {{- include "paxosstore.metadata" . | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "paxosstore.selector" . | nindent 4 }}
  ports:
    {{- include "paxosstore.clientPorts" . | nindent 4 }}
