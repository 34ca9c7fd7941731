# One operator's host: a node and its backup. docs/guide/deploying.md has the steps. The file `.env` beside
# this one has TINTYPE_BACKUP_PLACE and the AWS_ variables, and TINTYPE_TOKEN on a private chain.
name: tintype

x-tintype: &tintype
  image: tintype:0.1.7
  restart: unless-stopped
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 1m
  logging:
    driver: local

services:
  node:
    <<: *tintype
    build:
      context: ../..
      dockerfile: node/deploy/Dockerfile
    command: [node]
    ports:
      - "26000:26000"
      - "127.0.0.1:26001:26001"
    volumes:
      - data:/var/lib/tintype

  # It has no access to the node's volume, and so none to the key.
  backup:
    <<: *tintype
    pull_policy: never
    command:
      - backup
      - ${TINTYPE_BACKUP_PLACE:?set it to s3://BUCKET/PREFIX in .env}
      - --node=http://node:26001
      - --genesis=/etc/tintype/genesis.json
      - --every=10000
      - --http=0.0.0.0:26901
    env_file: [.env]
    configs:
      - source: genesis
        target: /etc/tintype/genesis.json
    healthcheck:
      test: [CMD, curl, --fail, --silent, --noproxy, "*", "http://127.0.0.1:26901/ready"]
      start_period: 1m
    depends_on:
      node:
        condition: service_healthy

configs:
  genesis:
    file: ./genesis.json

volumes:
  # `docker compose down --volumes` does not delete an external volume. This one has the key.
  data:
    name: tintype-data
    external: true
