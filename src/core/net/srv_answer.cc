#include "core/net/srv_answer.h"

#include <algorithm>
#include <ares.h>
#include <arpa/nameser.h>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>

namespace kvferry::net {
namespace {

/// Reads the fields of a DNS message. After a read past the end, all further reads give 0.
class DnsFieldReader {
 public:
  explicit DnsFieldReader(std::span<const unsigned char> message) : rest_(message) {}

  bool is_lost() const { return is_lost_; }

  void skip(std::size_t bytes) {
    is_lost_ = is_lost_ || bytes > rest_.size();
    rest_ = rest_.subspan(is_lost_ ? rest_.size() : bytes);
  }
  std::uint32_t number(std::size_t bytes) {
    std::uint32_t value = 0;
    for (const unsigned char byte : rest_.first(bytes <= rest_.size() ? bytes : 0)) {
      value = value << 8U | byte;
    }
    skip(bytes);
    return value;
  }
  void skip_name() {
    for (std::uint32_t length = number(1); length != 0; length = number(1)) {
      if ((length & NS_CMPRSFLGS) != 0) {
        skip(1);
        return;
      }
      skip(length);
    }
  }

 private:
  std::span<const unsigned char> rest_;
  bool is_lost_ = false;
};

/// c-ares does not return the TTL of an SRV record, so this reads it from the answer section.
std::optional<base::Seconds> smallest_ttl(std::span<const unsigned char> response) {
  DnsFieldReader reader(response);
  reader.skip(2 * std::size_t{NS_INT16SZ});  // The id and the flags.
  const std::uint32_t questions = reader.number(NS_INT16SZ);
  const std::uint32_t answers = reader.number(NS_INT16SZ);
  reader.skip(2 * std::size_t{NS_INT16SZ});  // The counts of the other sections.
  for (std::uint32_t index = 0; index < questions && !reader.is_lost(); ++index) {
    reader.skip_name();
    reader.skip(NS_QFIXEDSZ);
  }
  std::uint32_t ttl = std::numeric_limits<std::int32_t>::max();
  for (std::uint32_t index = 0; index < answers && !reader.is_lost(); ++index) {
    reader.skip_name();
    reader.skip(2 * std::size_t{NS_INT16SZ});  // The type and the class.
    ttl = std::min(ttl, reader.number(NS_INT32SZ));
    reader.skip(reader.number(NS_INT16SZ));
  }
  return reader.is_lost() ? std::nullopt : std::optional(base::Seconds(ttl));
}

}  // namespace

base::Result<SrvAnswer> parse_srv_answer(std::span<const unsigned char> response) {
  const auto ttl = smallest_ttl(response);
  ares_srv_reply* records = nullptr;
  const int status =
      ttl ? ares_parse_srv_reply(response.data(), static_cast<int>(response.size()), &records)
          : ARES_EBADRESP;
  if (status != ARES_SUCCESS && status != ARES_ENODATA) {
    return base::Error(base::ErrorCode::InvalidInput, ares_strerror(status));
  }
  if (records == nullptr) {
    return base::Error(base::ErrorCode::NotFound, "the name has no SRV record");
  }
  SrvAnswer answer;
  answer.ttl = ttl.value_or(base::Seconds(0));
  for (const ares_srv_reply* record = records; record != nullptr; record = record->next) {
    answer.records.push_back({record->host, record->port, record->priority, record->weight});
  }
  ares_free_data(records);
  return answer;
}

}  // namespace kvferry::net
