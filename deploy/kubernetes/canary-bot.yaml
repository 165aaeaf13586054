# Generated from charts/canary-bot by the chart.rs test with UPDATE_GOLDEN=1.
# See deploy/kubernetes/README.md for how to use it.
---
# Source: canary-bot/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: canary-canary-bot
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false
---
# Source: canary-bot/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: canary-canary-bot
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
data:
  CANARY_DAEMON_SET: "canary/canary-canary-bot"
  CANARY_DNS_SERVICE: "kube-system/kube-dns"
  CANARY_SERVICE: "canary-canary-bot-mesh.canary.svc:8081"
  CANARY_STATE: "canary/canary-canary-bot-state"
  CANARY_WORKLOAD: "canary/daemonset/canary-canary-bot"
  MESH_CHECK: "host"
  MESH_LISTEN_ADDRESS: "0.0.0.0"
  MESH_REMOVE_UNLISTED: "true"
  MESH_TARGET: "dns:canary-canary-bot-peers.canary.svc:8081"
  MESH_TLS: "shared"

---
# Source: canary-bot/templates/state.yaml
# The bots store their open alerts and silences here, so that these survive the deletion of all pods.
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: canary
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: canary-bot-0.6.0
  name: canary-canary-bot-state
  namespace: canary
---
# Source: canary-bot/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: canary-canary-canary-bot
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  - apiGroups:
    - discovery.k8s.io
    resources:
    - endpointslices
    verbs:
    - list
---
# Source: canary-bot/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: canary-canary-canary-bot
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: canary-canary-canary-bot
subjects:
  - kind: ServiceAccount
    name: canary-canary-bot
    namespace: canary
---
# Source: canary-bot/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: canary-canary-bot
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups:
    - ""
    resources:
    - pods
    - events
    verbs:
    - list
  - apiGroups:
    - apps
    resourceNames:
    - canary-canary-bot
    resources:
    - daemonsets
    verbs:
    - get
---
# Source: canary-bot/templates/state.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/instance: canary
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: canary-bot-0.6.0
  name: canary-canary-bot-state
  namespace: canary
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: ["canary-canary-bot-state"], verbs: [get, update] }
---
# Source: canary-bot/templates/serviceaccount.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: canary-canary-bot
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: canary-canary-bot
subjects:
  - kind: ServiceAccount
    name: canary-canary-bot
    namespace: canary

---
# Source: canary-bot/templates/state.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: canary
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/version: 0.6.0
    helm.sh/chart: canary-bot-0.6.0
  name: canary-canary-bot-state
  namespace: canary
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: canary-canary-bot-state
subjects:
  - kind: ServiceAccount
    name: canary-canary-bot
    namespace: canary

---
# Source: canary-bot/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: canary-canary-bot-api
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: api
spec:
  type: ClusterIP
  # Keeps a dashboard session on the same bot.
  sessionAffinity: ClientIP
  ports:
    - name: apiport
      port: 8080
      targetPort: apiport
      protocol: TCP
      appProtocol: http
  selector:
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
---
# Source: canary-bot/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: canary-canary-bot-mesh
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: mesh
spec:
  type: ClusterIP
  # The bots decide for themselves which peers are up.
  publishNotReadyAddresses: true
  ports:
    - name: meshport
      port: 8081
      targetPort: meshport
      protocol: TCP
  selector:
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
---
# Source: canary-bot/templates/services.yaml
# Headless Service that lists every bot's address, so that the bots can find each other.
apiVersion: v1
kind: Service
metadata:
  name: canary-canary-bot-peers
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - name: meshport
      port: 8081
      targetPort: meshport
      protocol: TCP
  selector:
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary

---
# Source: canary-bot/templates/workload.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: canary-canary-bot
  namespace: canary
  labels:
    helm.sh/chart: canary-bot-0.6.0
    app.kubernetes.io/name: canary-bot
    app.kubernetes.io/instance: canary
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
spec:
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: canary-bot
      app.kubernetes.io/instance: canary
  template:
    metadata:
      labels:
        app.kubernetes.io/name: canary-bot
        app.kubernetes.io/instance: canary
        istio.io/dataplane-mode: none
        sidecar.istio.io/inject: "false"
      annotations:
        # These checksums restart the pods when the settings change, and only then.
        checksum/config: 193e26ffab8f5da4c6de73a1443326ed483a14bd062179b3ac97b671faa624df
        checksum/secret: 01ba4719c80b6fe911b091a7c05124b64eeece964e09c058ef8f9805daca546b
        linkerd.io/inject: disabled
    spec:
      # Service link variables, such as MESH_PORT for a Service named mesh, would look like bot settings.
      enableServiceLinks: false
      serviceAccountName: "canary-canary-bot"
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 10
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: canary-bot
          image: ghcr.io/canary-bot/canary-bot:0.6.0
          imagePullPolicy: IfNotPresent
          args: [run]
          env:
            - name: MESH_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: MESH_KUBERNETES_NODE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: CANARY_NODE_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: MESH_TOKEN_FILE
              value: /etc/canary-bot/api/token
            - name: MESH_MESH_TOKEN_FILE
              value: /etc/canary-bot/mesh/token
          envFrom:
            - configMapRef:
                name: canary-canary-bot
          ports:
            - name: apiport
              containerPort: 8080
              protocol: TCP
            - name: meshport
              containerPort: 8081
              protocol: TCP
          # The bot resolves names and reads the node's labels before it starts serving.
          startupProbe:
            exec:
              command: [/canary-bot, check]
            periodSeconds: 2
            failureThreshold: 30
            timeoutSeconds: 10
          livenessProbe:
            exec:
              command: [/canary-bot, check]
            periodSeconds: 20
            timeoutSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: apiport
              scheme: HTTP
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 20m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: history
              mountPath: /var/lib/canary-bot
            - name: api-token
              mountPath: /etc/canary-bot/api
              readOnly: true
            - name: mesh-token
              mountPath: /etc/canary-bot/mesh
              readOnly: true
      volumes:
        - name: history
          emptyDir: {}
        - name: api-token
          secret:
            secretName: "canary-api"
            defaultMode: 0440
            items:
              - key: "token"
                path: token
        - name: mesh-token
          secret:
            secretName: "canary-mesh"
            defaultMode: 0440
            items:
              - key: "token"
                path: token
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: kubernetes.io/os
                operator: In
                values:
                - linux
              - key: type
                operator: NotIn
                values:
                - virtual-kubelet
              - key: eks.amazonaws.com/compute-type
                operator: NotIn
                values:
                - fargate
      tolerations:
        - operator: Exists
