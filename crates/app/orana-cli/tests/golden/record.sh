#!/bin/sh
# Records a data directory and a backup for `stored_formats.rs`: record.sh ORANA ARCHIVE.tar.gz
# Run it after each change of a stored format.
set -eu
program=$(realpath "$1")
archive=$(realpath "$2")
work=$(mktemp -d)
cd "$work"
export HOME="$work" ORANA_SERVER=127.0.0.1:17710
orana() { "$program" "$@"; }

# With so few entries per snapshot, the directory has a snapshot and a log that continues it.
"$program" server --data data --http "$ORANA_SERVER" --zookeeper 127.0.0.1:0 --nacos 127.0.0.1:18848 --eureka off \
    --test-snapshot-log-entries 12 &
server=$!
trap 'kill $server 2>/dev/null || true; rm -r "$work"' EXIT
until orana status --check ready; do sleep 1; done

orana namespace create prod --name Production
echo 'size: 50' | orana config put shop.yaml -n prod -f - --description 'Shop settings'
echo 'size: 60' | orana config put shop.yaml -n prod -f - --reason 'More traffic'
for port in 8001 8002; do
    curl -fsS -X POST "http://127.0.0.1:18848/nacos/v1/ns/instance?namespaceId=prod&serviceName=pay&ip=127.0.0.1&port=$port&ephemeral=false"
done
orana instance update pay 127.0.0.1:8001 -n prod --weight 7 --metadata zone=east
orana drain 127.0.0.1:8002 --force --reason 'Bad disk'
orana gate set pay -n prod --delay 45s
orana rollout policy set -n prod
echo 'a long password' | ORANA_DATA=data orana user setup admin
export ORANA_USER=admin ORANA_PASSWORD='a long password'
orana webhook create chat --format slack --url https://127.0.0.1:9/hook
orana service-account create deploy --role drainer --scope service:pay
orana group create oidc:platform --role viewer
# Snapshots are written in the background. The last write must come later, so that only the log has it.
until ls data/snapshots | grep -q .; do sleep 1; done
orana namespace create test --name Testing
orana backup create backup

kill $server
wait $server
tar -czf "$archive" --sparse --owner=0 --group=0 data backup
