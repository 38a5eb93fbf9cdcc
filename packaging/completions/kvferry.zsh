#compdef kvferry

_kvferry_ring() {
  local -a actions=(
    'init:write the files of a new ring'
    'backup:write all data to a file'
    'restore:write a backup to the ring'
    'status:show each member and how far it is behind'
    'repair:copy every newer version from the peers'
    'scrub:compare the content of the keys with the other replicas'
    'failover:move the ordering datacenter'
    'add:make a running node a member, or let it replace one'
    'leave:hand the keys over and leave the ring'
    'join:become a member and wait until the node serves'
    'force:decide what a blocked node cannot'
    'remove:take an unreachable member out of the ring'
  )
  (( CURRENT == 2 )) && _describe action actions
  local -a console=('--token-file[the admin token]:file:_files' '--cacert[connect with TLS, and trust this authority]:file:_files')
  case $words[2] in
    init)
      _arguments '--out[where to write]:directory:_files -/' '--store[kind of store]:kind:(managed durable memory redis memcached)' \
        '--tls[make certificates]' '--client-tls[use TLS for clients]' \
        '--passwords[make passwords]' '--open[leave out passwords and TLS]' '--home[directory on each host]:directory:' \
        '--cluster[also serve Redis Cluster clients]' '--order-remote-writes[order the overwrites of all datacenters]' \
        '--new-authority[with --from: replace the authority]' \
        '--update[change this directory in place]:directory:_files -/' '--renew[with --update: renew the certificates]' \
        '--ordering-datacenter[datacenter that orders updates]:name:' '--from[change this ring]:directory:_files -/' \
        '*--remove[drop a node]:host:' '*:node:'
      ;;
    backup) _arguments $console '--force[also without a majority]' '*:file:_files' ;;
    restore)
      _arguments $console '(--check)--replace[overwrite existing keys]' \
        '(--replace)--check[only check the source]' '*:file:_files'
      ;;
    status) _arguments $console '--json[print JSON]' '--wait[wait for a healthy ring]:seconds:' '*:address:' ;;
    force) _arguments $console '--check[only say what it would do]' '--no-wait[return without showing progress]' '*:address:' ;;
    repair|scrub|join) _arguments $console '--no-wait[return without showing progress]' '*:address:' ;;
    add|remove|leave) _arguments $console '--split[split a range even if requests then fail]' '--force[skip all checks]' '--no-wait[return without showing progress]' '*:address:' ;;
    failover) _arguments $console '--force[go on without the unreachable nodes]' '--no-wait[return without showing progress]' '*:address:' ;;
    *) _arguments '*--add[add a node]:seed:' '*--remove[remove a node]:node:' '*:file:_files' ;;
  esac
}

_kvferry_command() {
  case $words[1] in
    check)
      _arguments '--json[print JSON]' '--strict[fail if a secret or script is missing]' '--arg[argument of Lua files]:text:' \
        '--against[the running configuration, to compare placements]:file:_files' '*:file:_files'
      ;;
    config) _arguments '1:action:(show convert keys)' '*-c[configuration]:file:_files' ;;
    copy)
      _arguments '--replace[accept a target with keys, and make it equal to the source]' '--follow[keep the target equal to the source]' \
        '--source-cacert[CAs of the source]:file:_files' '--source-cert[client certificate]:file:_files' '--source-key[its key]:file:_files' \
        '--target-cacert[CAs of the target]:file:_files' '--target-cert[client certificate]:file:_files' '--target-key[its key]:file:_files' \
        '1:source URL:' '2:target URL:'
      ;;
    explain)
      _arguments '*-c[configuration]:file:_files' '--pool[use this pool]:pool:' '--hex[keys are hexadecimal]' \
        '--tsv[print one line for each key]' '--keys[count the keys of a file by backend]:file:_files' '*:key:'
      ;;
    mcrouter | memcached) _arguments -- ;;
    pool)
      _arguments '--listen[where the proxies reach the command]:address:' '--pool[resize this pool]:pool:' '--check[only check and count]' \
        '--admin[serve metrics there]:address:' \
        '*--ignore[excuse these clients of the servers]:address:' '--confirm[say yes to the running resize]' \
        '--state[record the progress there]:file:_files' '--tls-cert[certificate]:file:_files' '--tls-key[its key]:file:_files' \
        '1:action:(resize)' '2:old file:_files' '3:new file:_files'
      ;;
    reload) _arguments '1:process:_pids' ;;
    ring) _kvferry_ring ;;
    upgrade) _arguments '1:takeover socket:_files' ;;
  esac
}

_kvferry() {
  local -a commands=(
    'check:check a configuration'
    'config:print a configuration or the reference of its keys'
    'copy:copy all keys between servers, stores and rings'
    'explain:show where a key goes'
    "mcrouter:serve with mcrouter's command line and JSON"
    "memcached:serve with memcached's command line"
    'pool:give a pool other servers, and move its keys'
    'reload:reload a running process and wait for the outcome'
    'ring:inspect or operate a ring'
    'upgrade:replace a running process and keep its clients connected'
    'help:print a summary'
    'version:print the version'
  )
  if (( CURRENT > 2 )) && [[ $words[2] != -* ]]; then
    shift words
    (( CURRENT-- ))
    _kvferry_command
    return
  fi
  (( CURRENT == 2 )) && _describe command commands
  _arguments \
    '*'{-c,--config}'[configuration file or directory]:file:_files' \
    '--listen[address to listen on without a configuration]:address:' \
    '*--backend[server of a proxy without a configuration]:address:' \
    '--data-dir[directory of a durable store]:directory:_files -/' \
    '--password-file[file with the password of the store]:file:_files' \
    '--admin[address of the dashboard and metrics]:address:' \
    '--memory[memory of the cache or durable store]:size:' \
    '--workers[worker threads]:count:' \
    '--io[I/O engine]:engine:(auto uring epoll)' \
    {-t,--test-conf}'[check the configuration and exit]' \
    {-d,--daemonize}'[run in the background]' \
    {-o,--output}'[log file]:file:_files' \
    {-v,--verbose}'[log level]:level:(4 5 6 7)' \
    {-p,--pid-file}'[write the process id]:file:_files' \
    {-s,--stats-port}"[port of nutcracker's statistics]:port:" \
    {-a,--stats-addr}"[address of nutcracker's statistics]:host:" \
    {-D,--describe-stats}'[explain those statistics]' \
    {-h,--help}'[print a summary]' \
    {-V,--version}'[print the version]'
}

_kvferry "$@"
