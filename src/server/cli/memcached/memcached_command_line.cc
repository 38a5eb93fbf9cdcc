#include "server/cli/memcached/memcached_command_line.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "config/keys/flash_keys.h"
#include "config/routes/lua_reader.h"
#include "config/syntax/scalar.h"
#include "core/base/number_text.h"
#include "server/cli/memcached/flash_suboptions.h"
#include "server/cli/memcached/memcached_listen.h"
#include "server/cli/memcached/memcached_option_table.h"
#include "server/cli/memcached/memcached_tls.h"
#include "server/stats/version.h"

namespace kvferry::cli {
namespace {

constexpr std::uint64_t kMegabyte = std::uint64_t{1} << 20;
constexpr std::uint64_t kMegabytesMax = std::uint64_t{1} << 24;
constexpr std::uint64_t kItemBytesMin = 1024;
constexpr std::uint64_t kItemBytesMax = std::uint64_t{1} << 30;
constexpr std::uint32_t kWorkersMax = 256;
constexpr std::uint32_t kVerbosityMax = 3;
constexpr std::uint32_t kNumberMax = 1U << 30;
constexpr std::uint32_t kRequestsPerEventMax = 1U << 20;
constexpr std::uint32_t kUnixModeMax = 07777;
constexpr std::uint32_t kUnixPermissionBits = 0777;
constexpr std::string_view kBlanks = " \t\r\n";

/// Returns the value of the option `letter` without the blanks that memcached ignores. Debian's
/// start script passes "-m 64" as one argument. Numbers and addresses may also end in blanks.
std::string_view without_blanks(char letter, std::string_view value) {
  constexpr std::string_view kTrimmedOptions = "pUamctRbl";
  value.remove_prefix(std::min(value.find_first_not_of(kBlanks), value.size()));
  if (kTrimmedOptions.find(letter) != std::string_view::npos) {
    value = value.substr(0, value.find_last_not_of(kBlanks) + 1);
  }
  return value;
}

/// Reads a size such as "64", "64m" or "1.5Gi". A number without a suffix counts in `unit`.
std::optional<std::uint64_t> read_size(std::string_view text, std::uint64_t unit) {
  const config::WholeNumber size = config::parse_bytes(text, static_cast<std::int64_t>(unit));
  const auto bytes = static_cast<std::uint64_t>(size.value);  // A negative size becomes too large.
  if (size.state != config::WholeNumber::State::Good || bytes > kMegabytesMax * kMegabyte) {
    return std::nullopt;
  }
  return bytes;
}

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

/// Reads the options in order. Those that depend on each other are combined at the end.
class Reader {
 public:
  MemcachedCommandLine read(std::span<const std::string> arguments) {
    bool has_ended_options = false;
    for (std::size_t at = 0; at < arguments.size(); ++at) {
      const std::string_view word = arguments[at];
      if (has_ended_options || word.size() < 2 || word.front() != '-') {
        made_.warnings.push_back("'" + arguments[at] +
                                 "' has no effect, because it is neither an option nor its value");
        continue;
      }
      if (word == "--") {
        has_ended_options = true;
        continue;
      }
      const bool is_long = word.starts_with("--");
      if (is_long ? !read_long(arguments, at) : !read_short(arguments, at)) {
        return std::move(line_);
      }
    }
    finish();
    return std::move(line_);
  }

 private:
  bool read_long(std::span<const std::string> arguments, std::size_t& at);
  bool read_short(std::span<const std::string> arguments, std::size_t& at);
  /// These return false if reading must end, and line_ then holds the outcome.
  bool take(const MemcachedOption& option, std::string_view value);
  bool take_listening(char letter, std::string_view value);
  bool take_switch(char letter);
  bool take_limit(char letter, std::string_view value);
  bool take_suboptions(std::string_view text);
  bool take_suboption(std::string_view name, std::string_view value);
  bool take_lua_files(std::string_view text);
  void finish();
  void note_unused_options();

  bool stop(MemcachedCommandLine::Action action, std::string text) {
    line_.action = action;
    line_.text = std::move(text);
    return false;
  }
  bool refuse(std::string_view text) {
    return stop(MemcachedCommandLine::Action::Refuse, "kvferry: " + std::string(text) + "\n");
  }
  bool refuse_value(std::string_view name, std::string_view allowed, std::string_view value) {
    return refuse(std::string(name) + " must be " + std::string(allowed) + ", found '" +
                  std::string(value) + "'");
  }
  /// -1 asks for any free port.
  bool take_port(std::string_view name, std::string_view text, std::optional<std::uint16_t>& out) {
    return base::read_number(text == "-1" ? "0" : text, out.emplace()) ||
           refuse_value(name, "a port", text);
  }
  /// memcached has no upper limits, so a number above `max` is lowered with a warning.
  bool take_number(std::string_view name, std::string_view text, std::uint32_t min,
                   std::uint32_t max, std::uint32_t& out) {
    if (!base::read_number(text, out) || out < min) {
      return refuse_value(
          name, "a number from " + std::to_string(min) + " to " + std::to_string(max), text);
    }
    if (out > max) {
      made_.warnings.push_back(std::string(name) + " " + std::to_string(out) +
                               " is above the limit; using " + std::to_string(max));
      out = max;
    }
    return true;
  }

  MemcachedCommandLine line_;
  MemcachedOptions& made_ = line_.options;
  ListenOptions listen_;
  std::optional<std::uint16_t> udp_port_;
  std::vector<std::string> tls_suboptions_;    // Those that need -Z.
  std::vector<std::string> flash_suboptions_;  // Those that need ext_path.
};

bool Reader::read_long(std::span<const std::string> arguments, std::size_t& at) {
  const std::string_view word = std::string_view(arguments[at]).substr(2);
  const std::size_t equals = word.find('=');
  const std::string_view name = word.substr(0, equals);
  // As in getopt_long(), a prefix is enough if it matches only one option.
  const MemcachedOption* found = nullptr;
  for (const MemcachedOption& option : memcached_options()) {
    if (option.name == name) {
      found = &option;
      break;
    }
    if (!name.empty() && option.name.starts_with(name)) {
      if (found != nullptr && found->letter != option.letter) {
        return refuse("option '--" + std::string(name) + "' is ambiguous. " +
                      memcached_options_allowed());
      }
      found = &option;
    }
  }
  if (found == nullptr) {
    return refuse("unknown option '--" + std::string(name) + "'. " + memcached_options_allowed());
  }
  if (equals != std::string_view::npos) {
    // memcached accepts and ignores a value of --verbose.
    return found->takes_value || found->letter == 'v'
               ? take(*found, word.substr(equals + 1))
               : refuse("option '--" + std::string(name) + "' takes no value");
  }
  if (!found->takes_value) {
    return take(*found, {});
  }
  if (at + 1 == arguments.size()) {
    return refuse("option '--" + std::string(name) + "' needs a value");
  }
  return take(*found, arguments[++at]);
}

bool Reader::read_short(std::span<const std::string> arguments, std::size_t& at) {
  const std::string_view word = arguments[at];
  for (std::size_t i = 1; i < word.size(); ++i) {
    const MemcachedOption* const found = find_memcached_option(word[i]);
    if (found == nullptr) {
      return refuse("unknown option '-" + std::string(1, word[i]) + "'. " +
                    memcached_options_allowed());
    }
    if (found->takes_value) {
      if (i + 1 < word.size()) {
        return take(*found, word.substr(i + 1));
      }
      if (at + 1 == arguments.size()) {
        return refuse("option '-" + std::string(1, word[i]) + "' needs a value");
      }
      return take(*found, arguments[++at]);
    }
    if (!take(*found, {})) {
      return false;
    }
  }
  return true;
}

bool Reader::take(const MemcachedOption& option, std::string_view value) {
  value = without_blanks(option.letter, value);
  switch (option.letter) {
    case 'p':
    case 'U':
    case 's':
    case 'a':
    case 'l':
    case 'b':
    case 'B':
      return take_listening(option.letter, value);
    case 'm':
    case 'I':
    case 'c':
    case 't':
    case 'R':
    case 'D':
      return take_limit(option.letter, value);
    case 'u':
      made_.user = value;
      return true;
    case 'P':
      made_.pid_file = value;
      return true;
    case 'Y':
      made_.auth_file = value;
      return !value.empty() || refuse_value("-Y", "the name of a file", value);
    case 'e':
      made_.snapshot_file = value;
      return !value.empty() || refuse_value("-e", "the name of a file", value);
    case 'o':
      return take_suboptions(value);
    case 'k':
    case 'L':
    case 'r':
    case 'f':
    case 'n':
    case 'N':
      made_.ignored.push_back(std::string("-") + option.letter);
      return true;
    default:
      return take_switch(option.letter);
  }
}

bool Reader::take_listening(char letter, std::string_view value) {
  switch (letter) {
    case 'p':
      listen_.has_tcp = value != "0";
      return take_port("-p", value, listen_.port);
    case 'U':
      udp_port_.reset();
      return value == "0" || take_port("-U", value, udp_port_);
    case 's':
      if (!listen_.unix_path.empty() && listen_.unix_path != value) {
        made_.warnings.emplace_back(
            "only the last -s counts; for several sockets, use -l unix:PATH");
      }
      listen_.unix_path = value;
      return !value.empty() || refuse_value("-s", "a path", value);
    case 'a': {
      std::uint32_t mode = 0;
      const bool is_mode = base::read_number<8>(value, mode) && mode <= kUnixModeMax;
      listen_.is_unix_mode_given = true;
      listen_.unix_mode = mode & kUnixPermissionBits;
      return is_mode || refuse_value("-a", "an access mode in octal, such as 700", value);
    }
    case 'b':
      if (value == "-1") {
        listen_.backlog = kNumberMax;  // The kernel lowers this to its own limit.
        return true;
      }
      return take_number("-b", value, 0, kNumberMax, listen_.backlog);
    case 'B':
      listen_.is_protocol_given = true;
      made_.protocol = value == "binary"  ? config::ClientProtocol::Binary
                       : value == "ascii" ? config::ClientProtocol::Ascii
                                          : config::ClientProtocol::Auto;
      return value == "auto" || made_.protocol != config::ClientProtocol::Auto ||
             refuse_value("-B", "auto, ascii or binary", value);
    default: {
      made_.interfaces.append(made_.interfaces.empty() ? "" : ",").append(value);
      const base::Result<void> parsed = parse_memcached_listen(value, listen_.addresses);
      return parsed.has_value() || refuse(parsed.error().text());
    }
  }
}

bool Reader::take_switch(char letter) {
  using Action = MemcachedCommandLine::Action;
  switch (letter) {
    case 'A':
      made_.allows_shutdown = true;
      return true;
    case 'd':
      made_.is_daemon = true;
      return true;
    case 'M':
      made_.is_evicting = false;
      return true;
    case 'v':
      made_.verbosity = std::min(made_.verbosity + 1, kVerbosityMax);
      return true;
    case 'C':
      made_.has_cas = false;
      return true;
    case 'F':
      made_.allows_flush = false;
      return true;
    case 'X':
      made_.allows_dump = false;
      return true;
    case 'W':
      made_.allows_watch = false;
      return true;
    case 'S':
      made_.wants_sasl = true;
      return true;
    case 'Z':
      made_.has_tls = true;
      return true;
    case 'h':
      return stop(Action::Print, std::string(kMemcachedHelp));
    case 'i':
      return stop(Action::Print, "kvferry is under the licence in the file LICENSE beside it.\n");
    default:
      return stop(Action::Print, "memcached " + std::string(stats::kProtocolVersion) +
                                     " (kvferry " + std::string(stats::kVersion) + ")\n");
  }
}

bool Reader::take_limit(char letter, std::string_view value) {
  switch (letter) {
    case 'm': {
      const auto size = read_size(value, kMegabyte);
      made_.memory_bytes = size.value_or(0);
      return made_.memory_bytes > 0 || refuse_value("-m", "megabytes, 1 or more", value);
    }
    case 'I': {
      const auto size = read_size(value, 1);
      made_.item_bytes_max = size.value_or(0);
      return (made_.item_bytes_max >= kItemBytesMin && made_.item_bytes_max <= kItemBytesMax) ||
             refuse_value("-I", "a size from 1k to 1024m", value);
    }
    case 'c':
      return take_number("-c", value, 1, kNumberMax, made_.clients_max);
    case 't':
      return take_number("-t", value, 1, kWorkersMax, made_.workers);
    case 'R':
      return take_number("-R", value, 1, kRequestsPerEventMax, made_.requests_per_turn);
    default:
      if (value.empty()) {
        return refuse_value("-D", "one character", value);
      }
      made_.prefix_delimiter = value.front();
      made_.counts_prefixes = true;
      return true;
  }
}

bool Reader::take_suboptions(std::string_view text) {
  while (!text.empty()) {
    const std::string_view one = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), one.size() + 1));
    if (one.empty()) {
      continue;
    }
    const std::size_t equals = one.find('=');
    const std::string_view name = one.substr(0, equals);
    const bool has_value = equals != std::string_view::npos;
    const MemcachedSuboption* const known = find_memcached_suboption(name);
    if (known == nullptr) {
      return refuse("unknown suboption '" + std::string(name) + "' of -o. " +
                    memcached_suboptions_allowed());
    }
    const bool is_empty = !has_value || equals + 1 == one.size();
    if ((known->value == MemcachedSuboption::Value::Needed && is_empty) ||
        (known->value == MemcachedSuboption::Value::MayBeEmpty && !has_value)) {
      return refuse("-o " + std::string(name) + " needs a value");
    }
    if (!take_suboption(name, has_value ? one.substr(equals + 1) : std::string_view{})) {
      return false;
    }
  }
  return true;
}

bool Reader::take_suboption(std::string_view name, std::string_view value) {
  if (name == "proxy_config") {
    return take_lua_files(value);
  }
  if (name == "proxy_arg") {
    made_.proxy_arg = value;
    return true;
  }
  if (name == "proxy_uring") {
    made_.io = config::IoEngine::Uring;
    return true;
  }
  if (name == "io") {
    const std::optional<config::IoEngine> engine = config::parse_io_engine(value);
    made_.io = engine.value_or(made_.io);
    return engine.has_value() || refuse_value("-o io", "auto, uring or epoll", value);
  }
  if (name == "proxy_memprofile") {
    made_.traces_lua_memory = true;
    return true;
  }
  if (name == "idle_timeout") {
    return take_number("-o idle_timeout", value, 0, kNumberMax, made_.idle_timeout_seconds);
  }
  if (name.starts_with("ssl_") || name.starts_with("no_ssl_")) {
    const bool has_effect = name != "ssl_wbuf_size" && name != "ssl_kernel_tls";
    (has_effect ? tls_suboptions_ : made_.ignored).push_back("-o " + std::string(name));
    const std::string_view allowed = take_tls_suboption(name, value, made_);
    return allowed.empty() || refuse_value("-o " + std::string(name), allowed, value);
  }
  if (name.starts_with("ext_") && name != "ext_io_depth") {
    flash_suboptions_.push_back("-o " + std::string(name));
    const std::string allowed = take_flash_suboption(name, value, made_);
    return allowed.empty() || refuse_value(flash_suboptions_.back(), allowed, value);
  }
  made_.ignored.push_back("-o " + std::string(name));
  return true;
}

bool Reader::take_lua_files(std::string_view text) {
  if (!made_.lua_files.empty()) {
    return refuse("-o proxy_config is given twice; separate several files with colons");
  }
  made_.lua_files = config::split_script_files(text);
  return !made_.lua_files.empty() || refuse("-o proxy_config names no file");
}

/// Warns of options that are without effect because of other options, or the lack of them.
void Reader::note_unused_options() {
  if (udp_port_) {
    made_.warnings.emplace_back("-U opens no port: UDP is not served, so clients must use TCP");
  }
  if (!made_.has_tls) {
    for (const std::string& name : tls_suboptions_) {
      made_.warnings.push_back(name + " has no effect without -Z: clients connect without TLS");
    }
  }
  if (!made_.flash.is_on()) {
    for (const std::string& name : flash_suboptions_) {
      made_.warnings.push_back(name + " has no effect without -o ext_path");
    }
  }
  if (std::string idle = config::find_idle_flash_settings(made_.flash, true); !idle.empty()) {
    made_.warnings.push_back(std::move(idle));
  }
  if (made_.lua_files.empty() && (made_.proxy_arg || made_.traces_lua_memory)) {
    made_.warnings.emplace_back(
        "-o proxy_arg and -o proxy_memprofile have no effect without -o proxy_config");
  }
}

void Reader::finish() {
  if (made_.wants_sasl && made_.protocol == config::ClientProtocol::Auto) {
    made_.protocol = config::ClientProtocol::Binary;
  }
  if (made_.wants_sasl &&
      (made_.protocol != config::ClientProtocol::Binary || !made_.lua_files.empty())) {
    refuse("-S needs the binary protocol, which -B ascii and -o proxy_config turn off");
    return;
  }
  if (made_.item_bytes_max > made_.memory_bytes / 2) {
    refuse("-I may be at most half of -m");
    return;
  }
  if (const std::string conflict = config::find_flash_conflict(
          {.item_bytes_max = made_.item_bytes_max, .snapshot = {}, .flash = made_.flash}, true);
      !conflict.empty()) {
    refuse(conflict);
    return;
  }
  if (made_.has_tls && made_.tls.cert.empty()) {
    refuse("-Z needs a certificate: -o ssl_chain_cert=FILE,ssl_key=FILE");
    return;
  }
  if (!listen_.port) {
    listen_.port = udp_port_;  // memcached's TCP port follows -U.
  }
  note_unused_options();
  if (const auto placed = place_listeners(listen_, made_); !placed) {
    refuse(placed.error().text());
  } else if (made_.listeners.empty() && udp_port_) {
    refuse(
        "there is nowhere to listen: -p 0 needs -s or -l with a port, because UDP (-U) is not "
        "served");
  } else if (made_.listeners.empty()) {
    made_.warnings.emplace_back(
        "-p 0 turns TCP off, so no client can connect; add -s or -l with a port");
  }
}

}  // namespace

MemcachedCommandLine parse_memcached_command_line(std::span<const std::string> arguments) {
  return Reader().read(arguments);
}

}  // namespace kvferry::cli
