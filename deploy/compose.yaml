# One server with logins, TLS and scheduled backups. docs/operate/containers.md has the steps before the first start.
name: orana

services:
  orana:
    image: ${ORANA_IMAGE:?no image is published; build deploy/Containerfile, and name the image in ORANA_IMAGE}
    command: [server, --http=0.0.0.0:7710]
    environment:
      ORANA_ZOOKEEPER: 0.0.0.0:2181
      ORANA_NACOS: 0.0.0.0:8848
      ORANA_EUREKA: 0.0.0.0:8761
      # Protocols that serve clients without a user, and those that accept passwords without TLS.
      ORANA_ANONYMOUS: ${ORANA_ANONYMOUS:-none}
      ORANA_PLAIN_LOGINS: ${ORANA_PLAIN_LOGINS:-none}
      ORANA_ZOOKEEPER_TLS: optional
      ORANA_HTTP_TLS: optional
      ORANA_CERTIFICATES: /data/certificates/orana
      ORANA_FIRST_ADMINISTRATOR_PASSWORD_FILE: /run/secrets/admin-password
      ORANA_DATA: /data/${ORANA_DATA_NAME:-orana}
      ORANA_BACKUP_DIRECTORY: /data/backups
      ORANA_BACKUP_INTERVAL: 6h
      ORANA_BACKUP_KEEP: "28"
    # Only this host reaches the ports, unless ORANA_PUBLISH is another address, such as 0.0.0.0.
    ports:
      - ${ORANA_PUBLISH:-127.0.0.1}:2181:2181
      - ${ORANA_PUBLISH:-127.0.0.1}:7710:7710
      - ${ORANA_PUBLISH:-127.0.0.1}:8761:8761
      - ${ORANA_PUBLISH:-127.0.0.1}:8848:8848
      - ${ORANA_PUBLISH:-127.0.0.1}:9848:9848
    volumes:
      - data:/data
    secrets: [admin-password]
    healthcheck:
      test: [CMD, /usr/local/bin/orana, status, --check, ready]
      interval: 5s
      timeout: 5s
      start_period: 30s
    restart: unless-stopped
    stop_grace_period: 30s
    user: "65532:65532"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:

secrets:
  admin-password:
    file: secrets/admin-password
