#include "ring/stores/resp_text.h"

#include <algorithm>

#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// Formats an absolute expiry time, raised to at least 1. Redis refuses lower times, and 1 is in
/// the past just as they are.
Decimal expiry_argument(Expiry expiry) noexcept {
  return Decimal(std::max<Expiry>(expiry, 1));
}

}  // namespace

void append_array_header(std::string& out, std::size_t count) {
  out += resp::LengthLine('*', count).text();
}

void append_bulk(std::string& out, std::string_view word) {
  resp::write_bulk(word, [&out](std::string_view piece) { out += piece; });
}

void append_command(std::string& out, std::initializer_list<std::string_view> words) {
  resp::append_request({words.begin(), words.size()}, out);
}

void append_string_set(std::string& out, std::string_view key, const Item& item) {
  KVF_AUDIT(item.is_present() && item.value.encoding == 0);
  if (item.expiry == kPersistent) {
    append_command(out, {"SET", key, item.value.bytes});
  } else {
    append_command(out,
                   {"SET", key, item.value.bytes, "PXAT", expiry_argument(item.expiry).text()});
  }
}

void append_expiry_change(std::string& out, std::string_view key, Expiry expiry) {
  if (expiry == kPersistent) {
    append_command(out, {"PERSIST", key});
  } else {
    append_command(out, {"PEXPIREAT", key, expiry_argument(expiry).text()});
  }
}

bool has_command_name(std::string_view command, std::string_view lower) noexcept {
  std::int64_t count = 0;
  std::string_view name;
  resp::ReplyCursor cursor(command);
  return cursor.array(count) && cursor.text(name) && resp::is_word(name, lower);
}

ScanPage read_scan_reply(std::string_view reply) {
  std::vector<std::string_view> parts;
  std::vector<std::string_view> keys;
  if (!resp::split_array(reply, parts) || parts.size() != 2 || !resp::split_words(parts[1], keys)) {
    return {.outcome = StoreOutcome::Rejected};
  }
  const std::string_view cursor = resp::bulk_of(parts[0]).value_or("0");
  return {.outcome = StoreOutcome::Done,
          .keys = std::vector<std::string>(keys.begin(), keys.end()),
          .cursor = std::string(cursor == "0" ? "" : cursor)};
}

std::optional<std::string> redis_replay_form(std::string_view command, std::string_view reply) {
  std::vector<std::string_view> words;
  if (!has_command_name(command, "spop") || !resp::split_words(command, words) ||
      words.size() < 2) {
    return std::nullopt;
  }
  std::vector<std::string_view> members;
  if (const std::optional<std::string_view> member = resp::bulk_of(reply)) {
    members.push_back(*member);
  } else if (!resp::split_words(reply, members) || members.empty()) {
    return std::string();
  }
  std::string removal;
  members.insert(members.begin(), {"SREM", words[1]});
  resp::append_request(members, removal);
  return removal;
}

}  // namespace kvferry::convergence
