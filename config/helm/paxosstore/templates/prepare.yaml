{{- $name := include "paxosstore.fullname" . }}
{{- $hook := "pre-install,pre-upgrade" }}
{{- $password := and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $client := and .Values.tls.enabled (not .Values.tls.secretName) }}
{{- $peer := not .Values.tls.peerSecretName }}
{{- $rules := list
  (printf "{ apiGroups: [''], resources: [configmaps], resourceNames: [%s], verbs: [get] }" $name)
  (printf "{ apiGroups: [apps], resources: [statefulsets], resourceNames: [%s], verbs: [get] }" $name) }}
{{- if or $password $client $peer }}
{{- $rules = append $rules "{ apiGroups: [''], resources: [secrets], verbs: [create] }" }}
{{- end }}
{{- $annotations := dict "helm.sh/hook" $hook "helm.sh/hook-weight" "-1"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $account := printf "%s-prepare" $name }}
{{- include "paxosstore.account" (dict "root" . "name" $account "rules" $rules "annotations" $annotations) }}
---
{{ include "paxosstore.job" (dict "root" . "name" "prepare" "hook" $hook) }}
      serviceAccountName: {{ $account }}
      containers:
        - name: prepare
          {{- include "paxosstore.container" . | nindent 10 }}
          command:
            - bash
            - -c
            - |
              {{- print (.Files.Get "files/common.sh") (.Files.Get "files/prepare.sh") | nindent 14 }}
          env:
            {{- include "paxosstore.env" . | nindent 12 }}
            - { name: CHART_MEMBERS, value: "{{ int .Values.members }}" }
            - { name: CHART_VOLUMES, value: {{ include "paxosstore.volumes" . | quote }} }
            - { name: CHART_UPDATE_STRATEGY, value: {{ .Values.updateStrategy }} }
            - name: CHART_NEW_PASSWORD_SECRET
              value: "{{ if $password }}{{ include "paxosstore.passwordSecret" . }}{{ end }}"
            - name: CHART_NEW_CLIENT_SECRET
              value: "{{ if $client }}{{ include "paxosstore.clientSecret" . }}{{ end }}"
            - name: CHART_EXTRA_NAMES
              value: "{{ range .Values.tls.extraNames }},DNS:{{ . }}{{ end }}
                {{- range .Values.tls.extraAddresses }},IP:{{ . }}{{ end }}"
            - name: CHART_NEW_PEER_SECRET
              value: "{{ if $peer }}{{ include "paxosstore.peerSecret" . }}{{ end }}"
          resources:
            {{- include "paxosstore.jobResources" . | nindent 12 }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: tmp, emptyDir: { medium: Memory } }
