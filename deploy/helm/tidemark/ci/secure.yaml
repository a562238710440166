# Tokens and passwords over TLS, with a certificate that is there already.
secure:
  enabled: true
  tlsSecret: kafka-certificate
  usersSecret: kafka-users
  superUsers: ["User:admin"]
