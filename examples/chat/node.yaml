auth:
  jwt:
    secret: ${JWT_SECRET}
roomLogs:
  - {match: "chat.#", maxBytes: 10MiB, maxAge: 30d, trim: true, appendOnly: true}
