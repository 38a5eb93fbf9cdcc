#include "cli/memcached/memcached_help.h"

namespace kvferry::cli {
namespace {

// Each option has a line with its long form, because scripts look for the names.
constexpr std::string_view kMemcachedHelp = R"(kvferry in place of memcached 1.6

-p, --port=<num>          TCP port (default: 11211; 0: no TCP)
-U, --udp-port=<num>      UDP is not served; without -p, this sets the TCP port
-s, --unix-socket=<file>  Unix socket to listen on, instead of TCP
-a, --unix-mask=<mode>    access mode of the Unix socket, octal (default: 700)
-l, --listen=<addr>       where to listen (default: every interface): host[:port] or unix:path;
                          several with commas or semicolons, or by repeating the option. Prefixes:
                            notls: btls: mtls:  with -Z: no TLS; TLS; TLS with a client certificate
                            proto[NAME]:        ascii, binary, negotiating (all three reach the
                                                store, past any scripts) or proxy
                            tag_NAME_:          a name by which scripts choose their routes
-A, --enable-shutdown     allow the command "shutdown"
-d, --daemon              run in the background
-u, --user=<user>         run as this user (when started by root)
-m, --memory-limit=<num>  memory of the store in megabytes (default: 64)
-M, --disable-evictions   refuse new items when memory is full
-c, --conn-limit=<num>    maximum simultaneous connections (default: 1024)
-v, --verbose             log more; -vv and -vvv still more
-h, --help                print this
-i, --license             print the license
-V, --version             print the version
-P, --pidfile=<file>      write the process id to this file
-t, --threads=<num>       worker threads (default: 4)
-R, --max-reqs-per-event=<num>  requests per connection per event-loop iteration (default: 20)
-C, --disable-cas         disable CAS values
-b, --listen-backlog=<num>  length of the listen backlog (default: 1024)
-B, --protocol=<name>     auto, ascii or binary (default: auto, detected from the first byte)
-I, --max-item-size=<num> largest item, with k or m (default: 1m, from 1k to 1024m)
-F, --disable-flush-all   refuse "flush_all"
-X, --disable-dumping     refuse "stats cachedump" and "lru_crawler metadump"
-W, --disable-watch       refuse "watch"
-e, --memory-file=<file>  save the items to this file at exit, and load them at start
-Y, --auth-file=<file>    require authentication; the file has user:password lines, also for SASL
-S, --enable-sasl         binary protocol only, with SASL PLAIN against the file of -Y or of the
                          variable MEMCACHED_SASL_PWDB
-D <char>                 delimiter of key prefixes (default ":"); turns "stats detail" on
-Z, --enable-ssl          require TLS, except on Unix sockets and -l notls:<addr>
-o, --extended            comma-separated options:
   - proxy_config:        the proxy's Lua files, separated by colons
   - proxy_arg:           text that the Lua files find in mcp.start_arg
   - proxy_uring:         require io_uring
   - io:                  auto, uring or epoll (default: auto, io_uring where the kernel has it)
   - proxy_memprofile:    print once a second what Lua allocates
   - idle_timeout:        seconds after which an idle connection is closed (default: 0, never)
   - ssl_chain_cert:      with -Z: certificate and its chain, in PEM form
   - ssl_key:             with -Z: its private key, without a password (default: ssl_chain_cert)
   - ssl_keyformat:       1 (PEM) or 2 (DER) (default: 1)
   - ssl_verify_mode:     client certificates: 0 none, 1 request, 2 require, 3 once (default: 0)
   - ssl_ca_cert:         CA certificates that verify clients, in PEM form
   - ssl_ciphers:         OpenSSL's list of ciphers for TLS 1.2
   - ssl_session_cache:   clients may resume sessions
   - ssl_min_version:     0 (tlsv1.0) to 3 (tlsv1.3) (default: 2)
   - ssl_wbuf_size, ssl_kernel_tls: accepted, without effect
   - ext_path:            FILE:SIZE of the flash tier, such as /data/flash:64g; may be repeated
   - ext_page_size:       megabytes that are compacted or evicted at once (default: 64)
   - ext_wbuf_size:       megabytes that are written at once, at least -I (default: 4)
   - ext_threads:         threads that read the file without io_uring (default: 1)
   - ext_item_size:       smaller items stay in memory (default: 512)
   - ext_item_age:        idle seconds after which a value moves (default: when memory is full)
   - ext_low_ttl:         values that expire sooner get pages of their own (default: 0)
   - ext_recache_rate:    one in so many reads returns its value to memory (default: 2000)
   - ext_max_frag:        pages whose live fraction is lower can be compacted (default: 0.8)
   - ext_compact_under:   free pages at which compaction starts (default: 1% of all)
   - ext_drop_unread:     compaction evicts values that were not read
   - ext_drop_under:      free pages at which ext_drop_unread applies (default: 1% of all)
   - ext_max_sleep:       longest pause of the flash writer in microseconds (default: 1000000)

These tuning options are accepted, logged and ignored: -k -L -r -f -n -N, the -o names that begin
with hash, lru_, slab_, hot_ or warm_, and ext_io_depth, maxconns_fast, track_sizes, modern and
similar names, each also with the prefix no_.
)";

}  // namespace

std::string_view memcached_help() noexcept {
  return kMemcachedHelp;
}

}  // namespace kvferry::cli
