#include "config/reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "config/cache_needs.h"
#include "config/choices.h"
#include "config/keys/key_sections.h"
#include "config/syntax/scalar.h"
#include "config/syntax/secret.h"
#include "config/syntax/suggest.h"
#include "config/syntax/variables.h"
#include "core/base/check.h"
#include "core/base/number_text.h"

namespace kvferry::config {
namespace {

/// A message quotes at most this much of an invalid value.
constexpr std::size_t kFoundBytesMax = 80;

std::string found(std::string_view text) {
  const std::string out = printable(text, kFoundBytesMax);
  return out.size() < text.size() ? out + "..." : out;
}

std::string expectation(const KeyInfo& info) {
  switch (info.type) {
    case ValueType::Millis:
      return fmt::format(
          "must be a number of milliseconds from {} to {}, or a duration such as "
          "400ms",
          info.least, info.most);
    case ValueType::Duration:
      return fmt::format("must be a duration from {} to {} with its unit, such as 250ms or 2s",
                         millis_text(info.least), millis_text(info.most));
    case ValueType::Bytes:
      return fmt::format("must be a size from {} to {}, in bytes or with a unit",
                         bytes_text(static_cast<std::uint64_t>(info.least)),
                         bytes_text(static_cast<std::uint64_t>(info.most)));
    default:
      return {};
  }
}

WholeNumber parse_number(const KeyInfo& info, std::string_view text) {
  switch (info.type) {
    case ValueType::Millis:
      return parse_millis(text, false);
    case ValueType::Duration:
      return parse_millis(text, true);
    case ValueType::Bytes:
      return parse_bytes(text);
    default:
      return parse_whole(text);
  }
}

/// Whether twemproxy would accept `text` for this key. It reads numbers into an int, without units.
bool is_valid_for_twemproxy(const KeyInfo& info, std::string_view text) {
  const WholeNumber number = parse_whole(text);
  return info.origin == Origin::Twemproxy && number.state == WholeNumber::State::Good &&
         number.value >= info.twemproxy_least && number.value <= kInt32Max;
}

}  // namespace

std::string join(std::span<const std::string_view> words) {
  std::string out;
  for (const std::string_view word : words) {
    out += out.empty() ? "" : ", ";
    out += word;
  }
  return out;
}

void Reader::enter_pool(std::string name, Dialect dialect, bool dialect_is_written) {
  pool_ = std::move(name);
  dialect_ = dialect;
  dialect_is_written_ = dialect_is_written;
}

void Reader::leave_pool() {
  enter_pool({}, Dialect::Kvferry, false);
}

Position Reader::position(const Node& node) const {
  return {source_.name(), node.start.line, node.start.column};
}

void Reader::fail(const Node& node, std::string_view code, std::string_view key,
                  std::string message, std::string_view hint) {
  note(Severity::Error, node, code, key, std::move(message), hint);
}

void Reader::note_about_pool(Severity severity, const Node& node, std::string_view code,
                             std::string_view key, std::string_view predicate,
                             std::string_view hint) {
  Problem problem =
      make_problem(severity, node, code, key, fmt::format("pool '{}' {}", pool_, predicate), hint);
  problem.names_pool = true;
  state_.problems.add(std::move(problem));
}

void Reader::refer_to_pool(const Node& node, bool is_redis, PoolUse use) {
  const std::string_view key = use == PoolUse::Gutter  ? "gutter"
                               : use == PoolUse::Store ? "store"
                                                       : "routes";
  state_.pool_references.push_back(
      {node.text,
       make_problem(Severity::Error, node, "E-missing", key,
                    fmt::format("there is no pool '{}'", found(node.text)), {}),
       is_redis, use, find_cache_need({.is_gutter = use == PoolUse::Gutter})});
}

void Reader::fail_for_data(const Node& node, const CacheNeed& need, const PoolConfig& pool) {
  state_.problems.add(refuse_data(place_of(node, need.key), need, pool));
}

void Reader::expect_reference(const std::string& name, const Node& node) {
  state_.pools_without_listener.push_back(
      {name,
       make_problem(Severity::Error, node, "E-missing", "listen", "'listen' is missing",
                    "add the address for clients, such as listen: 127.0.0.1:22121, or name the "
                    "pool in a route")});
}

Problem Reader::make_problem(Severity severity, const Node& node, std::string_view code,
                             std::string_view key, std::string message,
                             std::string_view hint) const {
  Problem problem;
  problem.severity = severity;
  problem.code = std::string(code);
  problem.where = position(node);
  problem.width = node.width();
  problem.pool = pool_;
  problem.key = std::string(key);
  problem.message = std::move(message);
  problem.hint = std::string(hint);
  problem.source_line = source_.line(node.start.line);
  // Replace a message that could quote a password. Messages about secret keys never quote values.
  if (severity == Severity::Error && !problem.message.empty() && !is_secret_key(key) &&
      holds_secret(node.text)) {
    problem.key = key == node.text ? "***" : key;
    problem.message =
        "this text is not valid here, and is not shown because it may hold a password";
    problem.hint =
        "check the indentation and the space after each colon; a password belongs in redis_auth, "
        "and not in an address";
    problem.source_line = "***";
  }
  return problem;
}

/// An unknown key may be a misspelt secret key, so its value is hidden. If it follows a secret on
/// its line, it may be the rest of a password with a comma, so its name is hidden too.
void Reader::fail_key(const Node& key, const KeyAdvice& advice) {
  const std::string line = source_.line(key.start.line);
  const std::size_t place = line.find(key.text);
  const std::string name = place == std::string::npos ? "***" : found(key.text);
  Problem problem =
      make_problem(Severity::Error, key, "E-unknown", name,
                   fmt::format("unknown key '{}'; {}", name, advice.text), advice.hint);
  const std::size_t colon = place == std::string::npos ? place : line.find(':', place);
  if (colon != std::string::npos && colon + 1 < problem.source_line.size()) {
    problem.source_line.replace(colon + 1, std::string::npos, " ***");
  }
  state_.problems.add(std::move(problem));
}

void Reader::note(Severity severity, const Node& node, std::string_view code, std::string_view key,
                  std::string message, std::string_view hint) {
  state_.problems.add(make_problem(severity, node, code, key, std::move(message), hint));
}

void Reader::note_once(Severity severity, const Node& node, std::string_view code,
                       std::string_view key, std::string message) {
  if (state_.codes_noted.insert(std::string(code)).second) {
    note(severity, node, code, key, std::move(message));
  }
}

Problem Reader::place_of(const Node& node, std::string_view key) const {
  return make_problem(Severity::Error, node, {}, key, {}, {});
}

void Reader::fail_value(const Value& value, std::string_view code, std::string message) {
  fail(*value.node, code, value.info->name, std::move(message), value.info->hint);
}

void Reader::read_fraction(const Value& value, double& fraction) {
  // The comparisons also refuse "nan".
  if (double read = 0; base::read_number(value.text, read) && read >= 0 && read <= 1) {
    fraction = read;
  } else {
    fail_value(value, "E-range",
               fmt::format("'{}' must be a fraction from 0 to 1, found '{}'", value.info->name,
                           printable(value.text, 40)));
  }
}

void Reader::require(const Node& mapping, const Node& place, std::string_view key,
                     std::string_view hint) {
  if (mapping.find(key) == nullptr) {
    fail(place, "E-missing", key, fmt::format("'{}' is missing", key), hint);
  }
}

bool Reader::check_count(const Node& node, std::string_view key, std::size_t most,
                         std::string_view hint) {
  const std::size_t count = node.items.size() + node.entries.size();
  if (count == 0 || count > most) {
    fail(node, "E-range", key,
         fmt::format("'{}' must have 1 to {} entries, found {}", key, most, count), hint);
  }
  return count != 0 && count <= most;
}

bool Reader::check_address(const Node& node, std::string_view key, const AddressError& error) {
  if (error.is_set()) {
    fail(node, error.code, key,
         error.names_key ? fmt::format("'{}' {}", key, error.message) : error.message);
  }
  return !error.is_set();
}

void Reader::read_entries(const Node& node, std::span<const KeyInfo* const> infos,
                          const MappingShape& shape, const Setter& set) {
  KVF_DCHECK(is_script() || infos.empty() || find_key_section(*infos.front()) != nullptr);
  std::map<std::string_view, std::uint32_t> seen;
  for (const Node::Entry& entry : node.entries) {
    if (is_full()) {
      return;
    }
    const Node& key = *entry.key;
    const auto info = std::find_if(infos.begin(), infos.end(), [&key](const KeyInfo* candidate) {
      return candidate->name == key.text;
    });
    if (info == infos.end()) {
      if (!is_script() && !fail_reserved(key, shape)) {
        fail_key(key, advise_on_key(entry, node, infos, shape.noun));
      }
      continue;
    }
    if (!check_repeated(key, (*info)->type == ValueType::Mapping, shape, seen)) {
      continue;
    }
    if (const std::optional<Value> value = read_value(**info, key, *entry.value)) {
      set(static_cast<std::size_t>(info - infos.begin()), *value);
    }
  }
}

bool Reader::check_repeated(const Node& key, bool is_group, const MappingShape& shape,
                            std::map<std::string_view, std::uint32_t>& seen) {
  const auto [first, is_new] = seen.emplace(key.text, key.start.line);
  if (!is_new) {
    fail(key, "E-dup", key.text,
         fmt::format("'{}' is given twice; first at line {}", key.text, first->second),
         "remove one of the two");
    return false;
  }
  // Several files may each hold a part of a group such as `log`, and each has its own `expand_env`.
  if (!shape.is_process || is_group || key.text == kExpandEnvKey) {
    return true;
  }
  const auto [other, is_first] = state_.process_keys_seen.emplace(
      fmt::format("{}{}", shape.path, key.text), place_of(key, key.text));
  if (!is_first) {
    fail(key, "E-dup", key.text,
         fmt::format("'{}' is given twice; first at {}", key.text, other->second.where.to_string()),
         "set each key of 'kvferry' in one file only");
  }
  return is_first;
}

void Reader::check_keys(const Node& mapping, std::span<const KeyInfo> keys, std::string_view noun) {
  KVF_DCHECK(find_key_section(keys.front()) != nullptr);
  for (const Node::Entry& entry : mapping.entries) {
    if (std::ranges::count(keys, std::string_view(entry.key->text), &KeyInfo::name) == 0) {
      fail_key(*entry.key, advise_on_key(entry, mapping, infos_of(keys), noun));
    }
  }
}

bool Reader::fail_reserved(const Node& key, const MappingShape& shape) {
  const auto reserved =
      std::find_if(shape.reserved.begin(), shape.reserved.end(),
                   [&key](const ReservedKey& candidate) { return candidate.name == key.text; });
  if (reserved == shape.reserved.end()) {
    return false;
  }
  if (reserved->dialect == Dialect::Dynomite) {
    const std::string places = places_of_key(key.text, KeyHome::RingNode);
    const std::string hint = key.text == "redis_requirepass" ? "a pool has redis_auth instead"
                             : places.empty() ? ""
                                              : "a key of this name also exists " + places;
    fail(key, "E-dialect", key.text,
         fmt::format("'{}' belongs to Dynomite files, but this pool {} {}", key.text,
                     dialect_is_written_ ? "says dialect:" : "has the dialect",
                     kDialectWords[static_cast<std::size_t>(dialect_)]),
         hint);
    return true;
  }
  fail(key, "E-unsupported", key.text,
       fmt::format("'{}' is not available yet in this version", key.text),
       reserved->hint.empty() ? "remove the key" : reserved->hint);
  return true;
}

std::optional<Value> Reader::read_value(const KeyInfo& info, const Node& key_node,
                                        const Node& value_node) {
  if (value_node.is_absent()) {
    fail(key_node, "E-empty", info.name, fmt::format("'{}' has no value", info.name),
         "write a value after the colon, or remove the key");
    return std::nullopt;
  }
  if (!check_node_kind(info, value_node)) {
    return std::nullopt;
  }
  Value value;
  value.info = &info;
  value.key_node = &key_node;
  value.node = &value_node;
  value.text = value_node.text;
  if (!convert(info, value)) {
    return std::nullopt;
  }
  return value;
}

bool Reader::check_node_kind(const KeyInfo& info, const Node& value_node) {
  switch (info.type) {
    case ValueType::Mapping:
      if (!value_node.is_mapping()) {
        fail(value_node, "E-type", info.name,
             fmt::format("'{}' must be a mapping, found {}", info.name, value_node.kind_text()),
             info.hint);
        return false;
      }
      return true;
    case ValueType::Servers:
      if (!value_node.is_sequence()) {
        fail(value_node, "E-list", info.name,
             fmt::format("'{}' must be a list; write \"- 10.0.0.1:11211:1\" below it", info.name));
        return false;
      }
      return true;
    case ValueType::List:
      if (!value_node.is_sequence()) {
        fail(value_node, "E-list", info.name,
             fmt::format("'{}' must be a list, found {}", info.name, value_node.kind_text()),
             info.hint);
        return false;
      }
      return true;
    case ValueType::Listen:
    case ValueType::Route:
    case ValueType::Routes:
      return true;  // The key's setter checks which form the value has.
    case ValueType::EnumOrMapping:
      if (value_node.is_mapping()) {
        return true;
      }
      break;
    default:
      break;
  }
  if (value_node.is_scalar()) {
    return true;
  }
  fail(value_node, "E-type", info.name,
       fmt::format("'{}' must be one value, found {}", info.name, value_node.kind_text()),
       info.hint);
  return false;
}

bool Reader::convert(const KeyInfo& info, Value& value) {
  switch (info.type) {
    case ValueType::Bool:
      if (const std::optional<bool> flag = parse_bool(value.text)) {
        value.flag = *flag;
        return true;
      }
      fail_value(
          value, "E-bool",
          fmt::format("'{}' must be true or false, found '{}'", info.name, found(value.text)));
      return false;
    case ValueType::Int:
    case ValueType::Millis:
    case ValueType::Duration:
    case ValueType::Bytes:
      return convert_number(info, value);
    case ValueType::Enum:
      return convert_enum(info, value);
    case ValueType::EnumOrMapping:
      return value.node->is_mapping() || convert_enum(info, value);
    case ValueType::TwoBytes:
      if (value.text.size() == 2) {
        return true;
      }
      fail_value(
          value, "E-tag",
          fmt::format("'{}' must be exactly two bytes, found {}", info.name, value.text.size()));
      return false;
    case ValueType::Secret:
      return convert_secret(value);
    case ValueType::Endpoint:
      return check_address(*value.node, info.name,
                           parse_endpoint(value.text, {.port_zero_allowed = true}, value.endpoint));
    case ValueType::Text:
    case ValueType::Mapping:
    case ValueType::Servers:
    case ValueType::Listen:
    case ValueType::List:
    case ValueType::Route:
    case ValueType::Routes:
      break;
  }
  return true;
}

bool Reader::convert_number(const KeyInfo& info, Value& value) {
  const WholeNumber number = parse_number(info, value.text);
  const bool is_number = number.state != WholeNumber::State::NotNumber;
  const bool is_inside = number.state == WholeNumber::State::Good && number.value >= info.least &&
                         number.value <= info.most;
  if (is_inside) {
    value.number = number.value;
    return true;
  }
  if (dialect_ == Dialect::Nutcracker && is_valid_for_twemproxy(info, value.text)) {
    value.number = std::clamp(number.value, info.least, info.most);
    note(Severity::Warning, *value.node, "W13", info.name,
         fmt::format("'{}' is {}, but kvferry supports {} to {}; it uses {}", info.name,
                     number.value, info.least, info.most, value.number));
    return true;
  }
  const std::string_view code = is_number ? "E-range" : "E-num";
  if (info.type == ValueType::Millis) {
    fail_value(value, code, fmt::format("'{}' {}", info.name, expectation(info)));
  } else if (info.type != ValueType::Int) {
    fail_value(value, code,
               fmt::format("'{}' {}, found '{}'", info.name, expectation(info), found(value.text)));
  } else if (is_number) {
    fail_value(value, code,
               fmt::format("'{}' must be from {} to {}, found {}", info.name, info.least, info.most,
                           found(value.text)));
  } else {
    fail_value(
        value, code,
        fmt::format("'{}' must be a whole number, found '{}'", info.name, found(value.text)));
  }
  return false;
}

bool Reader::convert_enum(const KeyInfo& info, Value& value) {
  const bool means_redis = info.name == "protocol" && value.text == "valkey";
  const auto choice =
      std::ranges::find(info.choices, means_redis ? "redis" : std::string_view(value.text));
  if (choice != info.choices.end()) {
    value.choice = static_cast<std::size_t>(choice - info.choices.begin());
    return true;
  }
  if (std::find(info.later_choices.begin(), info.later_choices.end(), value.text) !=
      info.later_choices.end()) {
    fail_value(value, "E-unsupported",
               fmt::format("'{}: {}' is not available yet in this version; it may be one of {}",
                           info.name, value.text, join(info.choices)));
    return false;
  }
  const std::string_view near = suggest(value.text, info.choices);
  const std::string question = near.empty() ? "" : fmt::format("; did you mean '{}'?", near);
  fail_value(value, "E-enum",
             fmt::format("'{}' must be one of {}, found '{}'{}", info.name, join(info.choices),
                         found(value.text), question));
  return false;
}

bool Reader::convert_secret(Value& value) {
  Secret secret = parse_secret(value.text);
  const auto size = static_cast<std::int64_t>(secret.text.size());
  if (size < value.info->least || size > value.info->most) {
    fail_value(value, "E-range",
               fmt::format("'{}' must have {} to {} bytes, found {}", value.info->name,
                           value.info->least, value.info->most, size));
    return false;
  }
  value.secret = std::move(secret);
  return true;
}

}  // namespace kvferry::config
