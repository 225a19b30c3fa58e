# Three nodes on one machine. See README.md in this folder.
name: truba

x-node: &node
  image: truba
  pull_policy: never
  # Bounded, because a refused configuration (exit code 2) does not heal. A removed member exits
  # with 0 and stays down.
  restart: on-failure:10
  # More than shutdown-seconds, which is 10.
  stop_grace_period: 30s
  mem_limit: 2g
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Stricter than the image's check: a rollout may go on only when no partition lacks a voter.
  healthcheck:
    test:
      [
        CMD,
        node,
        -e,
        "fetch('http://127.0.0.1:8080/health/ready?strict=true').then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))",
      ]
  secrets: [truba.yaml, peer-token]
  environment:
    TRUBA_CONFIG: /run/secrets/truba.yaml
    TRUBA_PEER_TOKEN_FILE: /run/secrets/peer-token
    TRUBA_JOIN: truba-1:8765,truba-2:8765,truba-3:8765
    TRUBA_MAX_MEMORY: 1800MiB

services:
  truba-1:
    <<: *node
    command: [serve, --name, truba-1, --advertise, "truba-1:8765"]
    ports: ["127.0.0.1:8765:8765", "127.0.0.1:8080:8080"]
    volumes: ["truba-1:/var/lib/truba"]
  truba-2:
    <<: *node
    command: [serve, --name, truba-2, --advertise, "truba-2:8765"]
    ports: ["127.0.0.1:8766:8765", "127.0.0.1:8081:8080"]
    volumes: ["truba-2:/var/lib/truba"]
  truba-3:
    <<: *node
    command: [serve, --name, truba-3, --advertise, "truba-3:8765"]
    ports: ["127.0.0.1:8767:8765", "127.0.0.1:8082:8080"]
    volumes: ["truba-3:/var/lib/truba"]

volumes:
  truba-1:
  truba-2:
  truba-3:

secrets:
  truba.yaml:
    file: ./secrets/truba.yaml
  peer-token:
    file: ./secrets/peer-token
