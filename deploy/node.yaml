# A starting point for a node on the internet. docs/access.md explains each key.
auth:
  jwt:
    secret: ${JWT_SECRET}
limits:
  memory: 512MiB
  connections: 20000
  perUser:
    connections: 100
    subscriptions: 20000
    messagesPerSecond: 5000
    bytesPerSecond: 16MiB
