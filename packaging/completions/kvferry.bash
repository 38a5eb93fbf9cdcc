# bash completion for kvferry. Where it has no words to offer, bash completes file names.
# shellcheck shell=bash

_kvferry() {
  local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD - 1]}
  local command='' action='' words='' options
  ((COMP_CWORD < 2)) || command=${COMP_WORDS[1]}
  ((COMP_CWORD < 3)) || action=${COMP_WORDS[2]}

  case $command:$action in
    check:*) options='--json --strict --against --arg' ;;
    config:) words='show convert keys' options='' ;;
    config:*) options='-c' ;;
    copy:*)
      options='--replace --follow --source-cacert --source-cert --source-key --target-cacert --target-cert --target-key'
      ;;
    explain:*) options='-c --pool --hex --tsv --keys' ;;
    mcrouter:*)
      options='--port --listen-addresses --config --config-file --config-str --validate-config --print-config --num-proxies
        --route-prefix --async-dir --asynclog-disable --big-value-split-threshold --server-timeout --log-path --admin'
      ;;
    memcached:*) options='--listen --port --unix-socket --user --memory-limit --conn-limit --threads --daemon --pidfile --extended' ;;
    pool:) words='resize' options='' ;;
    pool:*) options='--listen --pool --check --admin --ignore --confirm --state --tls-cert --tls-key' ;;
    ring:) words='init backup restore status repair scrub leave join force add remove failover' options='--add --remove' ;;
    ring:init)
      options='--out --store --tls --client-tls --passwords --home --ordering-datacenter --from --remove --new-authority'
      options+=' --open --cluster --order-remote-writes --update --renew'
      [[ $previous != --store ]] || words='managed durable memory redis memcached'
      ;;
    ring:backup) options='--force' ;;
    ring:restore) options='--replace --check' ;;
    ring:status) options='--json --wait' ;;
    ring:repair | ring:scrub | ring:join) options='--no-wait' ;;
    ring:force) options='--check --no-wait' ;;
    ring:add | ring:remove | ring:leave) options='--split --force --no-wait' ;;
    ring:failover) options='--force --no-wait' ;;
    ring:*) options='--add --remove' ;;
    reload:* | upgrade:*) options='' ;;
    *)
      options='--config --listen --backend --data-dir --password-file --admin --memory --workers --io --test-conf --daemonize
        --output --verbose --pid-file --stats-port --stats-addr --describe-stats --version'
      [[ -n $command ]] || words='check config copy explain mcrouter memcached pool reload ring upgrade help version'
      [[ $previous != --io ]] || words='auto uring epoll'
      ;;
  esac
  [[ $command:$action != ring:@(backup|restore|status|repair|scrub|leave|join|force|add|remove|failover) ]] || options+=' --token-file --cacert'
  [[ $current != -* ]] || words="$options --help"
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$current")
}

complete -o default -F _kvferry kvferry
