#include "server/cli/copy/flag_probe.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/base/store_keys.h"
#include "core/base/text.h"
#include "core/protocol/memcache/base64.h"
#include "server/cli/backup/transfer_text.h"

namespace kvferry::cli {
namespace {

constexpr std::size_t kFlagReadBytes = 4096;

/// Returns an empty text for a key that memcached's text protocol cannot name.
std::string flag_request(std::string_view key) {
  if (!base::is_short_name(key)) {
    return {};
  }
  if (std::ranges::all_of(key, [](unsigned char byte) { return byte > ' '; })) {
    return fmt::format("mg {} f u\r\n", key);
  }
  std::array<char, base::kShortKeyBytesMax> buffer{};
  const std::string_view encoded = memcache::encode_base64_key(key, buffer);
  return encoded.empty() ? "" : fmt::format("mg {} b f u\r\n", encoded);
}

}  // namespace

void FlagProbe::check(std::span<const std::string> keys) {
  if (!side_.is_source() || !side_.is_kvferry() || side_.database() != 0 || !side_.is_sound()) {
    return;
  }
  if (std::exchange(generation_, side_.generation()) != side_.generation()) {
    connect();
  }
  if (!socket_) {
    return;
  }
  std::string requests;
  std::vector<std::string_view> asked;
  for (const std::string& key : keys) {
    if (const std::string request = flag_request(key); !request.empty()) {
      requests += request;
      asked.push_back(key);
    }
  }
  const auto replies = exchange(requests, asked.size());
  if (!replies) {
    side_.fail(SideFailure::Temporary, replies.error().text());
    return;
  }
  std::string_view rest = *replies;
  for (const std::string_view key : asked) {
    const std::string_view line = base::take_until(rest, "\n");
    if (line.starts_with("HD f") && !line.starts_with("HD f0")) {
      side_.fail(SideFailure::Permanent,
                 key_text(0, key) +
                     " has a memcached client's flags, which this command would lose; move such "
                     "items with a warmup route and 'move: true'");
    }
  }
}

void FlagProbe::connect() {
  const auto opened =
      socket_.emplace().open(side_.url().host, side_.url().port, side_.socket_options());
  if (!opened) {
    side_.fail(SideFailure::Temporary, opened.error().text());
  }
  // A port for Redis clients alone answers with an error, or closes the connection.
  if (const auto reply = opened ? exchange("mn\r\n", 1) : std::string();
      !reply || *reply != "MN\r\n") {
    socket_.reset();
  }
}

base::Result<std::string> FlagProbe::exchange(std::string_view requests, std::size_t count) {
  std::string replies;
  std::array<char, kFlagReadBytes> buffer{};
  KVF_CHECK(socket_.has_value());
  auto& socket = *socket_;
  for (std::size_t lines = 0; lines < count;) {
    const auto waited = socket.wait(!requests.empty());
    if (!waited) {
      return waited.error();
    }
    const auto sent = requests.empty() ? base::Result<std::size_t>(0) : socket.write(requests);
    if (!sent) {
      return sent.error();
    }
    requests.remove_prefix(*sent);
    // TLS may hold bytes that wait() does not see, so reading goes on until there are none.
    for (std::size_t got = 1; got != 0 && lines < count;) {
      const auto read = socket.read(buffer);
      if (!read) {
        return read.error();
      }
      got = *read;
      replies.append(buffer.data(), got);
      lines += static_cast<std::size_t>(std::ranges::count(std::span(buffer).first(got), '\n'));
    }
  }
  return replies;
}

}  // namespace kvferry::cli
