apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [statefulset.yaml, services.yaml, disruption-budget.yaml]
images:
  - name: hyroute
    newName: registry.example.org/hyroute
    newTag: build-1 # give each image a new tag, or Kubernetes sees no change
# The generated names change with the content, so ./roll sees a new configuration.
configMapGenerator:
  - name: hyroute
    files: [node.yaml]
secretGenerator:
  - name: hyroute
    envs: [secrets.env]
