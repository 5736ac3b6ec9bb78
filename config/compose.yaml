# Three members on one machine, with hourly backups. Build the image first (see Dockerfile), then:
#
#   docker compose -f config/compose.yaml up --detach --wait
#   paxosctl --endpoints 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 status
#
# The members use neither TLS nor passwords, so their ports are published on loopback only.
name: paxosstore

x-member: &member
  image: paxosstore
  # No registry has this image. An image of that name from elsewhere is not ours.
  pull_policy: never
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  environment:
    PAXOSSTORE_INITIAL_CLUSTER: n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380
    PAXOSSTORE_LISTEN_PEER_URLS: http://0.0.0.0:2380
    PAXOSSTORE_BACKUP_DIR: /var/backups/paxosstore
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:2379/readyz"]
    interval: 5s
    start_period: 1m

services:
  n1:
    <<: *member
    command: [--name=n1, "--advertise-client-urls=http://n1:2379", --ui]
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["n1:/var/lib/paxosstore", "backups:/var/backups/paxosstore"]
  n2:
    <<: *member
    command: [--name=n2, "--advertise-client-urls=http://n2:2379", --ui]
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["n2:/var/lib/paxosstore", "backups:/var/backups/paxosstore"]
  n3:
    <<: *member
    command: [--name=n3, "--advertise-client-urls=http://n3:2379", --ui]
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["n3:/var/lib/paxosstore", "backups:/var/backups/paxosstore"]

volumes:
  n1:
  n2:
  n3:
  backups:
