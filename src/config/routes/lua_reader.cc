#include "config/routes/lua_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>

#include "config/pools/pool_reader.h"
#include "config/pools/pool_writer.h"

namespace kvferry::config {
namespace {

constexpr Key<LuaDraft> kLuaKeys[] = {
    {{.name = "file",
      .type = ValueType::Text,
      .doc = "Scripts, separated by colons and relative to the working directory; `routelib` names "
             "the [route library](routelib.md). Required."},
     {[](LuaDraft& lua, const Value& value, Reader& reader) {
        lua.config.files = split_script_files(value.text);
        if (lua.config.files.empty()) {
          reader.fail_value(value, "E-range", "'file' names no file");
        }
      },
      [](const LuaOptions& lua, const Writer&) {
        return yaml_scalar(fmt::format("{}", fmt::join(lua.files, ":")));
      }}},
    {{.name = "arg", .type = ValueType::Text, .doc = "Value of `mcp.start_arg`."},
     {[](LuaDraft& lua, const Value& value, Reader&) { lua.config.argument = value.text; },
      [](const LuaOptions& lua, const Writer&) {
        return lua.argument ? yaml_scalar(*lua.argument) : YamlValue();
      }}},
    {{.name = "listen",
      .type = ValueType::Listen,
      .doc = "As in a pool; each client's protocol is detected. Required."},
     {[](LuaDraft& lua, const Value& value, Reader& reader) {
        read_listen(value, reader, lua.listeners);
      },
      [](const LuaOptions& lua, const Writer& writer) {
        return write_listen(lua.listeners, writer);
      }}},
};

void check_required_of_lua(const Node::Entry& entry, Reader& reader) {
  const std::pair<std::string_view, std::string_view> required[] = {
      {"file", "name the script, such as file: routes.lua"},
      {"listen", "add the address for clients, such as listen: 127.0.0.1:11211"}};
  for (const auto& [key, hint] : required) {
    if (entry.value->find(key) == nullptr) {
      reader.fail(*entry.key, "E-missing", key, "'" + std::string(key) + "' is missing in 'lua'",
                  hint);
    }
  }
}

}  // namespace

std::span<const Key<LuaDraft>> lua_keys() {
  return kLuaKeys;
}

std::vector<std::string> split_script_files(std::string_view text) {
  std::vector<std::string> files;
  while (!text.empty()) {
    const std::string_view file = text.substr(0, text.find(':'));
    text.remove_prefix(std::min(text.size(), file.size() + 1));
    if (!file.empty()) {
      files.emplace_back(file);
    }
  }
  return files;
}

void read_lua(const Node::Entry& entry, Reader& reader, TakenNames& taken,
              ProcessOptions& process) {
  LuaDraft draft;
  reader.read_mapping(*entry.value, lua_keys(),
                      {.noun = "'lua'", .path = "lua.", .is_process = true}, draft);
  check_required_of_lua(entry, reader);
  check_addresses(draft.listeners, "'lua'", reader, taken);
  for (const ListenerDraft& listener : draft.listeners) {
    if (listener.config.protocol) {
      reader.fail(*listener.node, "E-range", "protocol",
                  "a listener of 'lua' has no 'protocol': it detects each client's protocol",
                  "remove the key");
    }
  }
  draft.config.listeners = settle_listeners(draft.listeners, {}, reader);
  process.lua = std::move(draft.config);
}

}  // namespace kvferry::config
