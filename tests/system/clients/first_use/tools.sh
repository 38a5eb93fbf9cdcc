#!/bin/bash
# The command-line tools of Redis and memcached.
set -eu -o pipefail

if [ "$1" = redis-cli ]; then
  options=(-h "$HOST" -p "$PORT" ${CA:+--tls --cacert "$CA"} ${PASSWORD:+-a "$PASSWORD"})
  cli() { redis-cli "${options[@]}" --no-auth-warning -e "$@"; }
  [ "$(cli set redis-cli:text hello)" = OK ]
  [ "$(cli -3 get redis-cli:text)" = hello ]
  [ "$(cli --scan --pattern 'redis-cli:*')" = redis-cli:text ]
  [[ $(cli --bigkeys) == *"Biggest string found"* ]]
  [[ $(cli info) == *redis_version:* ]]
  [ "$(cli del redis-cli:text)" = 1 ]
  # redis-benchmark warns if it cannot read the server's settings.
  report=$(redis-benchmark "${options[@]}" -q -c 2 -n 20 set redis-cli:load x 2>&1)
  [[ $report == *"requests per second"* && $report != *WARN* && $report != *ERR* ]] || { echo "$report" >&2; exit 1; }
  [ "$(cli del redis-cli:load)" = 1 ]
else
  folder=$(mktemp -d)
  trap 'rm -r "$folder"' EXIT
  servers=--servers=$HOST:$PORT
  echo hello > "$folder/memccp"
  memccp "$servers" --basename "$folder/memccp"
  [ "$(memccat "$servers" memccp)" = hello ]
  memcrm "$servers" memccp
  memcping "$servers"
  [[ $(memcstat "$servers") == *curr_connections* ]]
  [[ $(perl /usr/share/memcached/scripts/memcached-tool "$HOST:$PORT" stats) == *curr_connections* ]]
fi
