# A pool in containers, all on one machine: three coordinators, any one of which may fail, and as many workers as you
# like. In the folder that this distribution was unpacked to:
#
#     docker compose -f container/compose.yaml up -d --scale worker=3
#     docker compose -f container/compose.yaml run --rm -v "$PWD/models:/models:ro" publish /models/sahkar-tiny/sahkar-tiny-Q8_0.gguf
#     docker compose -f container/compose.yaml exec coordinator-1 sahkar status
#     curl http://127.0.0.1:7311/v1/models
#
# What the containers say to each other is neither encrypted nor authenticated. It stays on a network that only they are
# on; of it, this machine alone sees the gateways, at 127.0.0.1. For workers on other machines do not publish more ports,
# but found a co-operative with certificates: "Multiple machines" in docs/containers.md says how.

x-node: &node
  image: sahkar
  build:
    context: ..
    dockerfile: container/Dockerfile
  restart: unless-stopped
  environment:
    SAHKAR_EXPOSE_WITHOUT_ENCRYPTION: "true" # what listens beyond its own container has to be allowed to

x-coordinator: &coordinator
  <<: *node
  healthcheck:
    test: bash -c "exec 3<>/dev/tcp/127.0.0.1/7311 && printf 'GET /health/ready HTTP/1.0\r\n\r\n' >&3 && grep -q ' 200 ' <&3"
    start_period: 60s

services:
  # Each coordinator is known to the others by its service's name, and keeps the pool's log in a volume of its own.
  coordinator-1:
    <<: *coordinator
    command: >
      coordinator --id coordinator-1
      --listen 0.0.0.0:7311 --advertise coordinator-1:7311 --raft-listen coordinator-1:7312
    ports: ["127.0.0.1:7311:7311"]
    volumes: ["coordinator-1:/data"]

  # The second joins through the first, the third through the second, so one after the other; each starts again until it is
  # let in. Later starts need neither: they know the others.
  coordinator-2:
    <<: *coordinator
    command: >
      coordinator join coordinator-1:7311 --id coordinator-2
      --listen 0.0.0.0:7311 --advertise coordinator-2:7311 --raft-listen coordinator-2:7312
    ports: ["127.0.0.1:7321:7311"]
    volumes: ["coordinator-2:/data"]

  coordinator-3:
    <<: *coordinator
    command: >
      coordinator join coordinator-2:7311 --id coordinator-3
      --listen 0.0.0.0:7311 --advertise coordinator-3:7311 --raft-listen coordinator-3:7312
    ports: ["127.0.0.1:7331:7311"]
    volumes: ["coordinator-3:/data"]

  # All workers of this machine share its memory and its cores: what one lends, times their number, has to fit. Fetched
  # layers lie in a volume that each gets for itself, and that goes with 'down --volumes'.
  worker:
    <<: *node
    command: >
      worker --coordinator coordinator-1:7311,coordinator-2:7311,coordinator-3:7311
      --listen 0.0.0.0:0 --memory 2G --threads 1
    # When it is stopped, it hands over what it computes to others, for up to a minute (--drain-timeout).
    stop_grace_period: 75s

  # Not a service: 'run publish FILE' brings a model into the pool, and ends when workers have fetched it.
  publish:
    <<: *node
    profiles: [publish]
    restart: "no"
    entrypoint: ["sahkar", "publish", "--coordinator", "coordinator-1:7311", "--listen", "0.0.0.0:0"]

volumes:
  coordinator-1:
  coordinator-2:
  coordinator-3:
