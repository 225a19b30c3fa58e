# A shell on the volume of one node, for the runbook's commands. Set image and claimName first.
apiVersion: v1
kind: Pod
metadata:
  name: truba-repair
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: truba
      image: registry.example/truba:0.9.0
      command: [sleep, infinity]
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: data, mountPath: /var/lib/truba }
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-truba-0
