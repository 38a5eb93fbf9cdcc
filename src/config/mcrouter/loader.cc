#include "config/mcrouter/loader.h"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "config/keys/key_table.h"
#include "config/mcrouter/handles.h"
#include "config/mcrouter/json_reader.h"
#include "config/server_loader.h"
#include "core/base/text.h"
#include "core/base/text_file.h"

namespace kvferry::mcrouter {
namespace {

constexpr std::string_view kMacroHint =
    "write the routes out; a running mcrouter returns them for 'get "
    "__mcrouter__.preprocessed_config'";

void refuse_macros(Translation& out, const Node& json) {
  if (json.is_quoted &&
      (json.text.starts_with('@') || json.text.find_first_of("%\\") != std::string::npos)) {
    out.refuse(json, "macros and their escapes, as in " + cite(json.text), kMacroHint);
  }
  for (const Node* item : json.items) {
    refuse_macros(out, *item);
  }
  for (const Node::Entry& entry : json.entries) {
    if (entry.key->text == "type" && is_among(entry.value->text,
                                              "transform foreach process merge select shuffle "
                                              "slice sort range split if import define")) {
      out.refuse(*entry.value, "the macro " + cite(entry.value->text), kMacroHint);
    }
    refuse_macros(out, *entry.key);
    refuse_macros(out, *entry.value);
  }
}

/// Returns whether routes need the routing prefixes of keys, which are otherwise removed first.
/// Shadows and migrations always treat a leading /a/b/ as a routing prefix.
bool needs_routing_prefixes(const Node& json) {
  return std::ranges::any_of(json.items,
                             [](const Node* item) { return needs_routing_prefixes(*item); }) ||
         std::ranges::any_of(json.entries, [](const Node::Entry& entry) {
           const std::string& key = entry.key->text;
           return is_among(key, "set_routing_prefix shadows start_time") ||
                  (key == "keep_routing_prefix" && entry.value->text == "true") ||
                  needs_routing_prefixes(*entry.value);
         });
}

/// A top-level route and its routing prefixes.
struct Region {
  std::vector<std::string> aliases;
  const Node* json = nullptr;
};

std::vector<Region> read_regions(Translation& out, const Node& routes) {
  std::vector<Region> regions;
  regions.reserve(routes.entries.size());
  for (const Node::Entry& entry : routes.entries) {
    regions.push_back({{read_routing_prefix(out, *entry.key)}, entry.value});
  }
  for (const Node* item : routes.items) {
    Fields fields(out, *item, "an entry of 'routes'");
    const Node* const aliases = fields.require("aliases", JsonType::Array);
    const Node* const route = fields.require("route");
    fields.finish();
    if (aliases == nullptr || route == nullptr || aliases->items.empty()) {
      out.fail(*item, "E-missing", "an entry of 'routes' needs a route and at least one alias");
      continue;
    }
    regions.push_back({{}, route});
    for (const Node* alias : aliases->items) {
      regions.back().aliases.push_back(read_routing_prefix(out, *alias));
    }
  }
  if (regions.empty()) {
    out.fail(routes, "E-list", "'routes' must be an array or an object with at least one route");
  }
  return regions;
}

/// Translates the top level of a file, together with the flags.
class FileLowering {
 public:
  FileLowering(Translation& out, const Settings& settings, const Node& root)
      : out_(out),
        settings_(settings),
        root_(root),
        fields_(out, root, "the configuration"),
        keeps_prefixes_(needs_routing_prefixes(root)),
        pools_(out, settings, fields_.find("pools", JsonType::Object), keeps_prefixes_),
        handles_(out, pools_),
        local_(settings.route_prefix.empty() ? kDefaultRoutePrefix : settings.route_prefix) {}

  /// Returns the root of the equivalent YAML file, or null after an error.
  const Node* lower() {
    if (const Node* const named = fields_.find("named_handles")) {
      handles_.declare(*named);
    }
    const std::vector<Region> regions = find_regions();
    fields_.finish();
    const Node* const process = lower_process(lower_regions(regions));
    if (out_.has_errors()) {
      return nullptr;
    }
    Members members = pools_.used_by(*process);
    members.emplace_back(config::kProcessKey, process);
    const Node* const file = out_.mapping(root_, members);
    return out_.has_errors() ? nullptr : file;
  }

 private:
  std::vector<Region> find_regions() {
    const Node* const route = fields_.find("route");
    const Node* const routes = fields_.find("routes");
    if (route != nullptr && routes == nullptr) {
      return {{{local_}, route}};
    }
    if (routes == nullptr || route != nullptr) {
      out_.fail(root_, "E-root", "the configuration must have exactly one of 'route' and 'routes'");
      return {};
    }
    std::vector<Region> regions = read_regions(out_, *routes);
    const auto is_local = [this](const Region& region) {
      return std::ranges::count(region.aliases, local_) != 0;
    };
    if (regions.empty() || std::ranges::any_of(regions, is_local)) {
      return regions;
    }
    const std::string& first = regions.front().aliases.front();
    if (settings_.route_prefix.empty()) {
      out_.warn(*routes, "--route-prefix is assumed to be " + cite(first),
                "for another, run kvferry mcrouter with your flags and --print-config");
      local_ = first;
    } else {
      out_.fail(*routes, "E-missing",
                "'routes' has no entry for the default routing prefix " + cite(local_),
                "name one with --route-prefix, such as " + cite(first));
    }
    return regions;
  }

  const Node* lower_regions(const std::vector<Region>& regions) {
    Members children;
    for (const Region& region : regions) {
      const Node& at = *region.json;
      const Node* const route = handles_.lower(at);
      children.emplace_back(out_.text(at, fmt::format("{}", fmt::join(region.aliases, " ")))->text,
                            keeps_prefixes_ ? route : out_.without_routing_prefix(*route));
    }
    return out_.route(
        root_, "regions",
        {{"children", out_.mapping(root_, children)},
         {"local", setting(local_)},
         {"unknown", setting(settings_.sends_unknown_to_default ? "local" : "error")}});
  }

  const Node* lower_listeners() {
    Nodes listeners;
    for (const std::string& address : settings_.listen) {
      listeners.push_back(setting(address));
    }
    const TlsFiles& files = settings_.listener_tls;
    const Node* const tls =
        group({{"cert", setting(files.cert)},
               {"key", setting(files.key)},
               {"ca", files.verifies_peers ? setting(files.ca) : nullptr},
               {"verify", setting(files.verifies_peers ? "required" : "none")}});
    for (const std::string& address : settings_.tls_listen) {
      listeners.push_back(group({{"address", setting(address)}, {"tls", tls}}));
    }
    return listeners.empty() ? setting("127.0.0.1:5000") : out_.list(flags_, std::move(listeners));
  }

  const Node* lower_process(const Node* route) {
    if (settings_.chunk_bytes != 0) {
      route = out_.route(root_, "chunks",
                         {{"child", route}, {"size", out_.number(flags_, settings_.chunk_bytes)}});
    }
    const Node* const entry =
        out_.mapping(root_, {{"name", setting(kEntryName)},
                             {"listen", lower_listeners()},
                             {"backlog", out_.number(flags_, settings_.backlog)},
                             {"client_connections", out_.number(flags_, settings_.clients_max)},
                             {"default", route}});
    return out_.mapping(
        root_, {{"workers",
                 settings_.workers == 0 ? setting("auto") : out_.number(flags_, settings_.workers)},
                {"io", setting(settings_.io)},
                {"watch", setting(settings_.is_reload_off ? "false" : "true")},
                {"log", group({{"file", setting(settings_.log_file)}})},
                {"admin", group({{"listen", setting(settings_.admin)}})},
                {"routes", out_.list(root_, {entry})}});
  }

  // These make nodes for flags, and return null instead of an empty one.
  const Node* setting(std::string_view text) { return out_.text_if_any(flags_, text); }
  const Node* group(const Members& members) {
    const Node* const mapping = out_.mapping(flags_, members);
    return mapping->entries.empty() ? nullptr : mapping;
  }

  static Node node_without_line() {
    Node node;
    node.start.line = 0;
    return node;
  }

  Translation& out_;
  const Settings& settings_;
  const Node& root_;
  Fields fields_;
  bool keeps_prefixes_;
  Pools pools_;
  Handles handles_;
  std::string local_;
  Node flags_ = node_without_line();
};

const Node* translate(Translation& out, const Settings& settings) {
  const Node* const root = read_json(out);
  if (root == nullptr || !check_type(out, *root, JsonType::Object, "the configuration")) {
    return nullptr;
  }
  if (const Node::Entry* const macros = root->find("macros")) {
    out.refuse(*macros->key, "'macros'", kMacroHint);
    return nullptr;
  }
  refuse_macros(out, *root);
  return out.has_errors() ? nullptr : FileLowering(out, settings, *root).lower();
}

}  // namespace

config::Loaded load_text(const config::NamedText& json, const Settings& settings) {
  const config::Source source(json.name, json.text.substr(0, config::kFileBytesMax + 1));
  Translation out(source);
  const Node* const root = translate(out, settings);
  config::Loaded loaded = root == nullptr ? config::Loaded() : config::load_tree(*root, source);
  // Duplicates are dropped, because the reader reports a shared route once for each use.
  std::set<std::string> seen;
  for (config::Problem& problem : loaded.problems) {
    if (problem.where == config::Position{json.name, 0, problem.where.column}) {
      problem.where = {"the command line"};  // Only the nodes of flags have no line.
    }
    if (seen.insert(config::headline(problem)).second) {
      out.problems().add(std::move(problem));
    }
  }
  loaded.problems = out.problems().take();
  loaded.files = {json.name};
  return loaded;
}

config::Loaded load_file(const std::string& path, const Settings& settings) {
  base::Result<std::string> text = base::read_text_file(path, config::kFileBytesMax);
  if (text) {
    return load_text({path, std::move(*text)}, settings);
  }
  config::Loaded loaded;
  loaded.problems.push_back({.code = "E-file", .where = {path}, .message = text.error().text()});
  return loaded;
}

bool is_mcrouter_file(const std::vector<std::string>& paths) {
  std::error_code error;
  if (paths.size() != 1 || !std::filesystem::is_regular_file(paths.front(), error)) {
    return false;
  }
  const base::Result<std::string> file = base::read_text_file(paths.front(), config::kFileBytesMax);
  const std::string_view text = file ? base::trim(*file) : "";
  const auto has = [text](std::string_view name) {
    return text.find(fmt::format("\"{}\"", name)) != std::string_view::npos;
  };
  // JSON is also YAML, so a file that loads in kvferry's own format does not count as mcrouter's.
  return (text.starts_with('{') || text.starts_with('/')) &&
         (has("pools") || has("route") || has("routes")) && !has("listen") &&
         !config::load_server(paths).loaded.model;
}

}  // namespace kvferry::mcrouter
