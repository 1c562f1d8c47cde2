apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hyroute
spec:
  replicas: 3 # a cluster has exactly three members
  serviceName: hyroute-members
  podManagementPolicy: Parallel # none is ready before the others have started
  # With that policy, Kubernetes' own rolling update stops a member even while another is down. ./roll does not.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # removes the default from a StatefulSet that had RollingUpdate
  selector:
    matchLabels: {app.kubernetes.io/name: hyroute}
  template:
    metadata:
      labels: {app.kubernetes.io/name: hyroute}
    spec:
      enableServiceLinks: false # the node reads its flags from HYROUTE_ variables, and these would add more
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: hyroute}
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: hyroute
          image: hyroute
          args:
            - serve
            - --domain=example.org
            - --config=/etc/hyroute/config/node.yaml
            - --tls-cert=/etc/hyroute/tls/tls.crt
            - --tls-key=/etc/hyroute/tls/tls.key
            - --cluster=hyroute-0.hyroute-members:6222,hyroute-1.hyroute-members:6222,hyroute-2.hyroute-members:6222
            - --cluster-listen=:6222
            - --stun
            - --metrics=:9090
            - --drain-delay=5s # until the load balancer has noticed
            - --no-web
            - --log-format=json
          env:
            - name: HYROUTE_CLUSTER_MEMBER
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: HYROUTE_CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: hyroute, key: CLUSTER_SECRET}
            - name: HYROUTE_CLUSTER_OLD_SECRET
              valueFrom:
                secretKeyRef: {name: hyroute, key: CLUSTER_OLD_SECRET, optional: true}
            - name: JWT_SECRET
              valueFrom:
                secretKeyRef: {name: hyroute, key: JWT_SECRET}
            - name: JWT_OLD_SECRET
              valueFrom:
                secretKeyRef: {name: hyroute, key: JWT_OLD_SECRET, optional: true}
          ports:
            - {name: https, containerPort: 8080}
            - {name: stun, containerPort: 3478, protocol: UDP}
            - {name: cluster, containerPort: 6222}
            - {name: metrics, containerPort: 9090}
          # /healthz answers while a member loads its data or waits for the others, so it needs no startup probe.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: metrics, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/hyroute/config, readOnly: true}
            - {name: tls, mountPath: /etc/hyroute/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: hyroute}
        - name: tls
          secret: {secretName: hyroute-tls}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
