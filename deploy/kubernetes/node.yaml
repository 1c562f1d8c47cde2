# docs/configuration.md explains each key. The memory budget is 40% of the container's limit.
auth:
  jwt:
    secret: ${JWT_SECRET}
limits:
  connections: 20000 # fits the 1 GiB in statefulset.yaml; raise the two together
