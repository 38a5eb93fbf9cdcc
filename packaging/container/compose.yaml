# A ring of three nodes, each with its own Redis server and volume. In this folder of the repository, run:
#   (umask 077 && printf 'CLIENT_PASSWORD=%s\nADMIN_TOKEN=%s\n' $(openssl rand -hex 16) $(openssl rand -hex 16) > .env)
#   mkdir -m 700 peer-tls
#   openssl req -x509 -newkey rsa:2048 -nodes -days 7305 -subj /CN=kvferry-ring -keyout peer-tls/key -out peer-tls/cert
#   chmod 644 peer-tls/*  # The containers' user must read them, and the folder keeps other users out.
#   docker compose up --detach
# Other services of this file use node-a:8102, or all three nodes with port 8103 as the Sentinels of the primary 'ring'.
# The containers share one host, so this ring survives the loss of a container or a volume, but not of that host.
# To use a published image instead of building one, set KVFERRY_IMAGE in .env, and add --no-build.
x-node: &node
  image: ${KVFERRY_IMAGE:-kvferry}
  build:
    context: ../..
    dockerfile: packaging/container/Containerfile
  command: [-c, /etc/kvferry/ring.yml]
  init: true  # It reaps the forks of a server that has crashed.
  secrets: [peer-cert, peer-key]
  restart: unless-stopped
  stop_grace_period: 2m
  healthcheck:
    # A read needs a quorum, whereas a node that is starting answers PING without one.
    test: [CMD, redis-cli, -e, -p, "8102", EXISTS, health-check]
    interval: 5s
    timeout: 3s
    start_period: 1m

x-secrets: &secrets
  CLIENT_PASSWORD: ${CLIENT_PASSWORD:?set it in the file .env}
  REDISCLI_AUTH: ${CLIENT_PASSWORD:?set it in the file .env}
  ADMIN_TOKEN: ${ADMIN_TOKEN:?set it in the file .env}

services:
  node-a:
    <<: *node
    environment: {<<: *secrets, RACK: a}
    ports: ["127.0.0.1:8102:8102", "127.0.0.1:9115:9115"]
    volumes: ["data-a:/var/lib/kvferry", "./ring.yml:/etc/kvferry/ring.yml:ro"]
  node-b:
    <<: *node
    environment: {<<: *secrets, RACK: b}
    ports: ["127.0.0.1:8202:8102", "127.0.0.1:9215:9115"]
    volumes: ["data-b:/var/lib/kvferry", "./ring.yml:/etc/kvferry/ring.yml:ro"]
  node-c:
    <<: *node
    environment: {<<: *secrets, RACK: c}
    ports: ["127.0.0.1:8302:8102", "127.0.0.1:9315:9115"]
    volumes: ["data-c:/var/lib/kvferry", "./ring.yml:/etc/kvferry/ring.yml:ro"]

# The nodes admit only each other, by this certificate.
secrets:
  peer-cert: {file: peer-tls/cert}
  peer-key: {file: peer-tls/key}

volumes:
  data-a:
  data-b:
  data-c:
