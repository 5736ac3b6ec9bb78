{{- /* Helm returns only when the cluster has the wanted voters, and root can sign in. */ -}}
{{- if not .Values.waitForBackup }}
{{ include "paxosstore.job" (dict "root" . "name" "verify" "hook" "post-install,post-upgrade,post-rollback") }}
      automountServiceAccountToken: false
      containers:
        - name: verify
          {{- include "paxosstore.container" . | nindent 10 }}
          command: [/chart/member, verify]
          env:
            {{- include "paxosstore.memberEnv" . | nindent 12 }}
            - { name: PAXOSCTL_ENDPOINTS, value: $(CHART_SERVICE_URL) }
          resources:
            {{- include "paxosstore.jobResources" . | nindent 12 }}
          volumeMounts:
            {{- include "paxosstore.memberMounts" . | nindent 12 }}
      volumes:
        {{- include "paxosstore.memberVolumes" . | nindent 8 }}
{{- end }}
