auth:
  jwt:
    secret: ${JWT_SECRET}
roomLogs:
  - {match: "chat.#", maxBytes: 10MiB, maxAge: 30d, trim: true, appendOnly: true, maxEntryBytes: 16KiB}
  - {match: "inbox.*", maxBytes: 1MiB, maxAge: 30d, trim: true, appendOnly: true, maxEntryBytes: 16KiB}
limits:
  perUser: {messagesPerSecond: 100, bytesPerSecond: 32KiB}
