apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - settings.yaml
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml
images:
  - name: localhost/kvstore
    newName: localhost/kvstore
    newTag: latest
replicas:
  # Run `members.sh scale` before you change this.
  - name: kvstore
    count: 3
