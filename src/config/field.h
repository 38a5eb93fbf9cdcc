// Bindings for the usual key, whose value is stored in one member of the model.
// A binding is the pair of functions that read and write one configuration key. A draft holds a
// part of the model while its keys are being read.
//
//   {{.name = "rise", .type = ValueType::Int, ...}, kOptionField<&backend::PoolOptions::rise>}
//
// The row names the member once, and both reading and writing follow from that.
// Threads: constant data.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <type_traits>

#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/writer.h"
#include "core/base/clock.h"

namespace kvferry::config {

// store_value() is the inverse of Writer::value().

/// The choices of an Enum key must be in the order of the enumerators; for a bool, false is first.
template <typename Number>
  requires std::is_integral_v<Number> || std::is_enum_v<Number>
void store_value(const Value& value, Number& member) {
  if (value.info->type == ValueType::Bool) {
    member = static_cast<Number>(value.flag);
  } else if (value.info->type == ValueType::Enum) {
    member = static_cast<Number>(value.choice);
  } else {
    member = static_cast<Number>(value.number);
  }
}
/// An Int key counts in the unit of the member.
template <typename Rep, typename Period>
void store_value(const Value& value, std::chrono::duration<Rep, Period>& member) {
  using Time = std::chrono::duration<Rep, Period>;
  member = value.info->type == ValueType::Int ? Time(value.number)
                                              : std::chrono::ceil<Time>(base::Millis(value.number));
}
inline void store_value(const Value& value, std::string& member) {
  member = value.text;
}
inline void store_value(const Value& value, Secret& member) {
  member = value.secret;
}
inline void store_value(const Value& value, Endpoint& member) {
  member = value.endpoint;
}
template <typename Member>
void store_value(const Value& value, std::optional<Member>& member) {
  store_value(value, member.emplace());
}

/// `Path` is a chain of pointers to members that leads from Settled<Target> to the value.
template <typename Target, auto... Path>
void read_field(Target& target, const Value& value, Reader& /*reader*/) {
  store_value(value, (settled_part(target).*....*Path));
}
template <typename Target, auto... Path>
YamlValue write_field(const Settled<Target>& source, const Writer& writer) {
  return writer.value((source.*....*Path));
}
template <typename Target, auto... Path>
inline constexpr Binding<Target> kField{read_field<Target, Path...>, write_field<Target, Path...>};

/// As read_field(), for a value that `Parse(value, reader, member)` checks and stores.
template <typename Target, auto Parse, auto... Path>
void parse_field(Target& target, const Value& value, Reader& reader) {
  Parse(value, reader, (settled_part(target).*....*Path));
}
template <typename Target, auto Parse, auto... Path>
inline constexpr Binding<Target> kParsedField{parse_field<Target, Parse, Path...>,
                                              write_field<Target, Path...>};

/// As kField, for a number that is left out of the output while it is 0.
template <typename Target, auto... Path>
inline constexpr Binding<Target> kNonZeroField{
    read_field<Target, Path...>, [](const Settled<Target>& source, const Writer& writer) {
      const auto number = (source.*....*Path);
      return number == 0 ? YamlValue() : writer.value(number);
    }};

/// Stores a value in the draft itself, for a rule that settles it later.
template <auto Member, typename Draft>
void read_to_draft(Draft& draft, const Value& value, Reader& /*reader*/) {
  store_value(value, draft.*Member);
}

// Fields of a pool, by the struct that holds them.
template <auto... Path>
inline constexpr Binding<PoolDraft> kPoolField = kField<PoolDraft, Path...>;
template <auto... Path>
inline constexpr Binding<PoolDraft> kOptionField = kPoolField<&PoolConfig::options, Path...>;
template <auto Member>
inline constexpr Binding<PoolDraft> kPlacementField =
    kOptionField<&backend::PoolOptions::placement, Member>;
template <auto Member>
inline constexpr Binding<PoolDraft> kRedisField =
    kOptionField<&backend::PoolOptions::redis, Member>;
template <auto Member>
inline constexpr Binding<PoolDraft> kClientField = kPoolField<&PoolConfig::redis_clients, Member>;
template <auto Member>
inline constexpr Binding<PoolDraft> kTransactionField =
    kPoolField<&PoolConfig::transactions, Member>;

/// For an Enum key whose choices map to `values`: returns the choice that stands for `value`.
template <typename Enum, std::size_t Size>
std::optional<std::size_t> choice_of(const std::array<Enum, Size>& values, Enum value) {
  const auto found = std::find(values.begin(), values.end(), value);
  if (found == values.end()) {
    return std::nullopt;
  }
  return static_cast<std::size_t>(found - values.begin());
}

/// The read function of a key that needs no more than its checks, or that a rule reads itself.
inline constexpr auto kNotStored = [](auto&, const Value&, Reader&) {};

/// The write function of a key that leaves no trace of its own in the model: it has no effect, or
/// another key writes what it has set.
inline constexpr auto kNotWritten = [](const auto&, const Writer&) { return YamlValue(); };

}  // namespace kvferry::config
