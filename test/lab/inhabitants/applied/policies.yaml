# Admission changes every pod, and so also the mirror pods of the control plane.
apiVersion: v1
kind: LimitRange
metadata: {name: defaults, namespace: kube-system}
spec:
  limits:
  - {type: Container, default: {memory: 256Mi, cpu: 500m}, defaultRequest: {memory: 32Mi, cpu: 10m}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: limits, namespace: kube-system}
spec:
  hard: {pods: "60", limits.memory: 16Gi}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: site}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: >
        Object{
          metadata: Object.metadata{labels: {"site": "lab"}},
          spec: Object.spec{containers: object.spec.containers.map(c,
            Object.spec.containers{name: c.name, env: [Object.spec.containers.env{name: "SITE", value: "lab"}]})}
        }
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: site}
spec: {policyName: site}
