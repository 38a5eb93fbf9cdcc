#include "store/cache/snapshot_format.h"

#include <algorithm>

namespace kvferry::store {

namespace {

// The offsets of the header's fields.
constexpr std::size_t kVersionAt = 8;
constexpr std::size_t kHeaderBytesAt = 12;
constexpr std::size_t kWrittenAt = 16;
constexpr std::size_t kLastCasAt = 24;
constexpr std::size_t kChecksumAt = 32;
static_assert(kChecksumAt + sizeof(std::uint64_t) == kSnapshotHeaderBytes);

/// This factor mixes data from outside the payload into its checksum. It is odd, so the
/// multiplication loses no bits.
constexpr std::uint64_t kPlaceFactor = 0x9e3779b97f4a7c15U;

}  // namespace

SnapshotHeader compose_snapshot_header(const SnapshotHead& head, std::uint32_t version) noexcept {
  SnapshotHeader header{};
  std::copy(kSnapshotMagic.begin(), kSnapshotMagic.end(), header.begin());
  put_number(header.data() + kVersionAt, version);
  put_number(header.data() + kHeaderBytesAt, static_cast<std::uint32_t>(kSnapshotHeaderBytes));
  put_number(header.data() + kWrittenAt, head.written_at.get());
  put_number(header.data() + kLastCasAt, head.last_cas);
  put_number(header.data() + kChecksumAt, snapshot_header_checksum({header.data(), kChecksumAt}));
  return header;
}

SnapshotBlockHead compose_snapshot_block_head(SnapshotBlock kind, std::uint64_t number,
                                              std::string_view payload) noexcept {
  SnapshotBlockHead head{};
  put_number(head.data(), static_cast<std::uint32_t>(kind));
  put_number(head.data() + 4, static_cast<std::uint32_t>(payload.size()));
  put_number(head.data() + 8,
             snapshot_block_checksum(static_cast<std::uint32_t>(kind), number, payload));
  return head;
}

SnapshotTicket compose_snapshot_ticket(const flash::Entry& entry) noexcept {
  SnapshotTicket ticket{};
  put_number(ticket.data(), entry.checksum);
  put_number(ticket.data() + 8, entry.location.page);
  put_number(ticket.data() + 12, entry.location.generation);
  put_number(ticket.data() + 16, entry.location.offset);
  put_number(ticket.data() + 20, entry.value_bytes);
  return ticket;
}

flash::Entry parse_snapshot_ticket(std::string_view ticket, std::size_t key_bytes) noexcept {
  return {.checksum = get_number<std::uint64_t>(&ticket.front()),
          .location = {.page = get_number<std::uint32_t>(&ticket[8]),
                       .generation = get_number<std::uint32_t>(&ticket[12]),
                       .offset = get_number<std::uint32_t>(&ticket[16])},
          .value_bytes = get_number<std::uint32_t>(&ticket[20]),
          .key_bytes = static_cast<std::uint8_t>(key_bytes)};
}

std::uint64_t snapshot_header_checksum(std::string_view header) noexcept {
  return hash_of(header);
}

std::uint64_t snapshot_block_checksum(std::uint32_t kind, std::uint64_t number,
                                      std::string_view payload) noexcept {
  std::array<char, 16> place{};
  put_number(place.data(), kind);
  put_number(place.data() + 4, static_cast<std::uint32_t>(payload.size()));
  put_number(place.data() + 8, number);
  return hash_of(payload) ^ (hash_of({place.data(), place.size()}) * kPlaceFactor);
}

}  // namespace kvferry::store
