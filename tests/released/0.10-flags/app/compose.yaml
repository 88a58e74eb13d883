services:
  app:
    build: .
    volumes: ["./template:/opt/antithesis/test/v1/main"]
