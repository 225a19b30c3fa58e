# Three nodes. The Secret "truba" must exist first: see README.md in this folder.
apiVersion: v1
kind: Service
metadata:
  name: truba-peers
spec:
  clusterIP: None
  # Nodes must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: truba
  ports:
    - { name: client, port: 8765, targetPort: client }
    - { name: http, port: 8080, targetPort: http }
---
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: truba
spec:
  selector:
    app.kubernetes.io/name: truba
  ports:
    - { name: client, port: 8765, targetPort: client }
    - { name: http, port: 8080, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: truba
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: truba
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: truba
spec:
  replicas: 3
  serviceName: truba-peers
  # The first node is ready only when the others run. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: truba
  template:
    metadata:
      labels:
        app.kubernetes.io/name: truba
    spec:
      # The wait of preStop, and more than shutdown-seconds, which is 10.
      terminationGracePeriodSeconds: 330
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: truba
        # Only a preference: DoNotSchedule would reject every node that has no zone label.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: truba
      containers:
        - name: truba
          # Replace it by the image that you have built and pushed.
          image: registry.example/truba:0.9.0
          args:
            - serve
            - --name=$(POD)
            - --advertise=$(POD).truba-peers.$(NAMESPACE).svc:8765
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: TRUBA_JOIN
              value: truba-0.truba-peers.$(NAMESPACE).svc:8765,truba-1.truba-peers.$(NAMESPACE).svc:8765,truba-2.truba-peers.$(NAMESPACE).svc:8765
            - { name: TRUBA_CONFIG, value: /etc/truba/truba.yaml }
            - { name: TRUBA_PEER_TOKEN_FILE, value: /etc/truba/peer-token }
            - { name: TRUBA_MAX_MEMORY, value: 1800MiB }
          ports:
            - { name: client, containerPort: 8765 }
            - { name: http, containerPort: 8080 }
          # HTTP is closed while a node loads its data, or waits for the others. Allow an hour.
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          # Not /health/ready: a restart does not bring a majority or disk space back.
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Not strict=true: one dead pod would take all the others out of the Service.
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          # A rollout stops this pod only when no partition lacks a voter, or after 5 minutes.
          lifecycle:
            preStop:
              exec:
                command:
                  - node
                  - --input-type=module
                  - -e
                  - |
                    const ok = (query) => fetch(`http://127.0.0.1:8080/health/ready${query}`).then((r) => r.ok, () => false);
                    setTimeout(() => process.exit(0), 300000).unref();
                    while ((await ok("")) && !(await ok("?strict=true"))) await new Promise((go) => setTimeout(go, 1000));
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/truba }
            - { name: secrets, mountPath: /etc/truba, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          secret:
            secretName: truba
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
