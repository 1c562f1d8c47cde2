api: true
roomLogs:
  - {match: lobby, maxBytes: 5KiB, trim: true}
