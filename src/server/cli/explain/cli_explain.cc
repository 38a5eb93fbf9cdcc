#include "server/cli/explain/cli_explain.h"

#include <algorithm>
#include <cerrno>
#include <fmt/format.h>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "config/loader.h"
#include "config/model.h"
#include "config/ring/dynomite_reader.h"
#include "config/server_loader.h"
#include "core/base/json_text.h"
#include "core/base/number_text.h"
#include "core/base/result.h"
#include "server/cli/explain/key_explainer.h"
#include "server/cli/explain/model_explainer.h"
#include "server/cli/mcrouter_mode.h"
#include "server/cli/ring/ring_command.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kReadBytes = std::size_t{64} << 10;
constexpr std::string_view kExplainUsage =
    "usage: kvferry explain -c FILE [--pool NAME] [--hex] [--tsv] KEY... | -\n"
    "       kvferry explain -c FILE [--pool NAME] [--hex] --keys FILE\n"
    "Shows for each key the bytes that are hashed, the hash, the point on the ring and the "
    "backend.\n"
    "Keys follow `routes` to each pool that they can reach, unless --pool names a pool.\n"
    "For the files of ring nodes (Dynomite's format), shows the nodes that hold the key's "
    "replicas.\n"
    "  -           read keys from standard input, one per line\n"
    "  --hex       keys are written in hexadecimal digits\n"
    "  --tsv       one line per key: key in hex, hashed bytes in hex, hash in decimal, index of\n"
    "              the server in the file from 0, its label, separated by tabs; - for none\n"
    "              (for a ring: key, hashed bytes, place, nodes)\n"
    "  --keys FILE count the keys of a file by backend\n";

std::optional<std::string> from_hex(std::string_view digits) {
  if (digits.size() % 2 != 0) {
    return std::nullopt;
  }
  std::string out;
  for (std::size_t at = 0; at < digits.size(); at += 2) {
    const int high = base::hex_value(digits[at]);
    const int low = base::hex_value(digits[at + 1]);
    if (high < 0 || low < 0) {
      return std::nullopt;
    }
    out.push_back(static_cast<char>(high * 16 + low));
  }
  return out;
}

/// Passes keys to the explainer in the form that `options` select. It takes them one at a time, so
/// a long list is never held in memory.
class KeyFeed {
 public:
  KeyFeed(const ExplainOptions& options, KeyExplainer& explainer, std::FILE* out, std::FILE* err)
      : options_(options), explainer_(explainer), out_(out), err_(err) {}

  /// Takes one line of a list of keys. The list is too long to decode as a whole, so UTF-16 is
  /// refused. Returns false after an error.
  bool on_line(std::string_view line) {
    if (std::exchange(is_first_line_, false)) {
      if (line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff")) {
        fmt::print(err_, "kvferry explain: the list of keys is UTF-16; save it as UTF-8\n");
        return false;
      }
      constexpr std::string_view kByteOrderMark = "\ufeff";
      line.remove_prefix(line.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
    }
    line.remove_suffix(line.ends_with('\r') ? 1 : 0);
    const bool is_counted = !options_.spread_file.empty();
    return (line.empty() && is_counted) || on_key(line);
  }

  /// Returns false if the key cannot be decoded.
  bool on_key(std::string_view text) {
    std::string decoded;
    if (options_.hex) {
      std::optional<std::string> bytes = from_hex(text);
      if (!bytes) {
        fmt::print(err_, "kvferry explain: '{}' is not a key in hexadecimal digits\n", text);
        return false;
      }
      decoded = std::move(*bytes);
    }
    const std::string_view key = options_.hex ? std::string_view(decoded) : text;
    if (options_.spread_file.empty()) {
      if (!options_.tsv) {
        fmt::print(out_, "key {}\n", base::json_string(key));
      }
      explainer_.show(key);
    } else {
      explainer_.count(key);
    }
    return true;
  }

 private:
  const ExplainOptions& options_;
  KeyExplainer& explainer_;
  std::FILE* out_;
  std::FILE* err_;
  bool is_first_line_ = true;
};

/// Passes every complete line of `rest` to `feed`, and keeps the remainder. A line ends in LF, CRLF
/// or CR. Returns false after a bad key.
bool take_lines(std::string& rest, KeyFeed& feed) {
  std::size_t start = 0;
  for (std::size_t end = rest.find_first_of("\r\n"); end != std::string::npos;
       end = rest.find_first_of("\r\n", start)) {
    if (rest[end] == '\r' && end + 1 == rest.size()) {
      break;  // The next block may begin with its LF.
    }
    if (!feed.on_line(std::string_view(rest).substr(start, end - start))) {
      return false;
    }
    start = end + (rest.compare(end, 2, "\r\n") == 0 ? 2U : 1U);
  }
  rest.erase(0, start);
  return true;
}

/// Passes every line of `in` to `feed`. Returns false after a bad key or a read error.
bool read_keys(std::FILE* in, KeyFeed& feed) {
  std::string rest;
  std::string block(kReadBytes, '\0');
  bool is_open = true;
  while (is_open) {
    const std::size_t size = std::fread(block.data(), 1, block.size(), in);
    is_open = size == block.size();
    rest.append(block, 0, size);
    if (!take_lines(rest, feed)) {
      return false;
    }
  }
  return (rest.empty() || feed.on_line(rest)) && std::ferror(in) == 0;
}

bool explain_spread_file(const std::string& path, KeyFeed& feed, std::FILE* err) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                             &std::fclose);
  if (file == nullptr) {
    const base::Error error =
        base::Error::from_errno(fmt::format("kvferry explain: cannot read '{}'", path), errno);
    fmt::print(err, "{}\n", error.text());
    return false;
  }
  return read_keys(file.get(), feed);
}

/// Whether the pools and routes in a ring node's file must be explained as well as the ring.
bool needs_pools(const ExplainOptions& options, const config::Model& model) {
  const config::PoolConfig* const chosen = model.find_pool(options.pool);
  if (!options.pool.empty()) {
    return chosen == nullptr || !chosen->is_ring();
  }
  const auto has_own_clients = [](const config::PoolConfig& pool) {
    return !pool.is_ring() && !pool.listeners.empty();
  };
  return !options.tsv &&
         (!model.process.routes.empty() || std::ranges::any_of(model.pools, has_own_clients));
}

/// Returns null after printing an error.
std::unique_ptr<KeyExplainer> make_explainer(const ExplainOptions& options, config::Loaded& loaded,
                                             std::FILE* out, std::FILE* err) {
  const config::LoadedNodes nodes = config::load_nodes(options.paths);
  loaded = load_any_format(options.paths).loaded;
  std::unique_ptr<KeyExplainer> ring;
  if (nodes.has_ring) {
    fmt::print(err, "{}", nodes.errors_text());
    ring = nodes.nodes.empty() ? nullptr : explain_ring(nodes, options.tsv, out, err);
    // The files of several nodes describe a ring, but no server.
    if (ring == nullptr || !loaded.model || !needs_pools(options, *loaded.model)) {
      return ring;
    }
  }
  if (!loaded.model) {
    fmt::print(err, "{}", config::errors_text(loaded.problems));
    return nullptr;
  }
  auto made = explain_model(*loaded.model, options, std::move(ring), out);
  if (!made) {
    fmt::print(err, "kvferry explain: {}\n", made.error().text());
    return nullptr;
  }
  return std::move(made).value();
}

}  // namespace

int run_explain(const ExplainOptions& options, std::FILE* in, std::FILE* out, std::FILE* err) {
  config::Loaded loaded;  // Explainers of pools point into it.
  const std::unique_ptr<KeyExplainer> explainer = make_explainer(options, loaded, out, err);
  if (explainer == nullptr) {
    return 1;
  }
  KeyFeed feed(options, *explainer, out, err);
  if (!options.spread_file.empty()) {
    if (!explain_spread_file(options.spread_file, feed, err)) {
      return 1;
    }
    explainer->print_counts();
    return 0;
  }
  for (const std::string& key : options.keys) {
    if (!feed.on_key(key)) {
      return 1;
    }
  }
  return options.keys_from_input && !read_keys(in, feed) ? 1 : 0;
}

int run_explain(const std::vector<std::string>& arguments) {
  ExplainOptions options;
  const Subcommand command{.name = "explain",
                           .usage = std::string(kExplainUsage),
                           .options = {{"-c", &options.paths},
                                       {"--config", &options.paths},
                                       {"--pool", &options.pool},
                                       {"--keys", &options.spread_file},
                                       {"--tsv", &options.tsv},
                                       {"--hex", &options.hex},
                                       {"-", &options.keys_from_input}},
                           .allows_dashed_operands = true};
  if (const std::optional<int> status = command.parse(arguments, options.keys)) {
    return *status;
  }
  if (options.paths.empty()) {
    return command.refuse("no configuration given; add -c FILE");
  }
  if (options.keys.empty() && !options.keys_from_input && options.spread_file.empty()) {
    return command.refuse("no keys given");
  }
  if (!options.spread_file.empty() &&
      (!options.keys.empty() || options.keys_from_input || options.tsv)) {
    fmt::print(stderr, "kvferry explain: --tsv, - and other keys have no effect beside --keys\n");
  }
  return run_explain(options, stdin, stdout, stderr);
}

}  // namespace kvferry::cli
