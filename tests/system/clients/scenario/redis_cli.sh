#!/bin/bash
# redis-cli, as scripts use it: requests on its standard input, a process for what waits.
set -eu -o pipefail

port=$1
shift
folder=$(mktemp -d)
subscriber=
trap 'test -z "$subscriber" || kill "$subscriber"; rm -r "$folder"' EXIT

cli() { redis-cli -p "$port" "$@"; }
spread() { for ((i = 0; i < $2; ++i)); do echo "$((i * 7919 % 100000)):$1"; done; }
fail() { echo "wrong: $1" >&2; exit 1; }
same() { [ "$1" = "$2" ] || fail "$3: wanted $2, got $1"; }
ask() {
  echo "$1"
  read -r answer
  same "$answer" done "the test's answer"
}

keys=$(spread key 60)
queues=$(spread queue 8)
channels=$(spread channel 12)
values=$(sed 's/^/value of /' <<<"$keys")

set_all() { sed 's/.*/set & "value of &"/' <<<"$keys" | cli; }
get_all() { sed 's/^/get /' <<<"$keys" | cli; }

single() {
  same "$(set_all | sort | uniq -c | tr -s ' ')" " 60 OK" "SET"
  same "$(get_all)" "$values" "GET"
  same "$(cli get none)" "" "GET of nothing"
  grep -q "not an integer" <<<"$(cli incr "${keys%%$'\n'*}")" || fail "the error of INCR"
  echo "single: 60 keys"
}

pipeline() {
  same "$(sed 's/.*/get &\nstrlen &/' <<<"$keys" | cli)" "$(while read -r value; do printf '%s\n%s\n' "$value" ${#value}; done <<<"$values")" "a pipeline"
  echo "pipeline: 120 replies"
}

transaction() {
  same "$(printf 'multi\nset counter 1\nincr counter\nget counter\nexec\n' | cli | tr '\n' ' ')" "OK QUEUED QUEUED QUEUED OK 2 2 " "a transaction"
  echo "transaction: 3 replies"
}

script() {
  name=$(cli script load "return {KEYS[1], redis.call('get', KEYS[1]), ARGV[1]}")
  same "$(sed "s/.*/evalsha $name 1 & x/" <<<"$keys" | cli)" "$(sed 's/.*/&\nvalue of &\nx/' <<<"$keys")" "EVALSHA"
  echo "script: 60 keys"
}

blocking() {
  for queue in $queues; do
    (sleep 0.05; cli rpush "$queue" "for $queue" >/dev/null) &
    same "$(cli blpop "$queue" 10)" "$queue"$'\n'"for $queue" "BLPOP"
  done
  wait
  echo "blocking: 8 queues"
}

# Publishes until each channel was heard.
hear() {
  : >"$folder/heard"
  for ((i = 0; i < 400; ++i)); do
    missing=$(comm -23 <(sort <<<"$channels") <(grep -A2 '^message$' "$folder/heard" | grep '^on ' | sed 's/^on //' | sort -u))
    [ -n "$missing" ] || return 0
    sed 's/.*/publish & "on &"/' <<<"$missing" | cli >/dev/null
    sleep 0.05
  done
  fail "no message on $missing"
}

subscription() {
  # shellcheck disable=SC2086
  redis-cli -p "$port" subscribe $channels >>"$folder/heard" &
  subscriber=$!
  hear
  echo "subscription: 12 channels"
}

scan() {
  same "$(cli --scan --pattern '*:key' | sort -u)" "$(sort <<<"$keys")" "--scan"
  echo "scan: 60 keys"
}

outage() {
  ask stop
  replies=$(get_all | sed '/^$/d')
  wrong=$(paste -d '\t' <(echo "$replies") <(echo "$values") | awk -F '\t' '$1 != $2 && $1 !~ /kvferry: /')
  same "$wrong" "" "replies without a server"
  if grep -q "kvferry: " <<<"$replies"; then echo "outage: errors say why"; else echo "outage: no errors"; fi
  ask start
  for ((i = 0; i < 400; ++i)); do
    set_all >/dev/null
    replies=$(get_all)
    [ "$replies" != "$values" ] || break
    sleep 0.05
  done
  same "$replies" "$values" "GET behind the outage"
  echo "return: 60 keys"
  if [ -n "$subscriber" ]; then
    hear
    echo "return: 12 channels"
  fi
}

same "$(cli flushall)" OK "FLUSHALL"
for step in "$@"; do
  "$step"
done
