// The stored formats of a durable store: bytes that a parser accepts are encoded the same again.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"
#include "store/durable/engine/batch.h"
#include "store/durable/layout.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace durable = kvferry::durable;
  using kvferry::fuzz::require;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  std::string again;
  if (const auto item = durable::parse_item(bytes)) {
    durable::encode_item(*item, again);
    require(again == bytes);
  }
  if (const auto state = durable::parse_state(bytes)) {
    require(durable::encode_state(*state) == bytes);
  }
  if (const auto displaced = durable::parse_displaced(bytes)) {
    require(durable::encode_displaced(*displaced) == bytes);
  }
  for (const durable::Space space : {durable::Space::Items, durable::Space::Expiries}) {
    if (const auto parts = durable::parse_key(space, bytes)) {
      durable::encode_key(space, 0, *parts, again);
      require(again.substr(durable::kSpacePrefixBytes) == bytes.substr(durable::kSpacePrefixBytes));
    }
  }
  if (const auto version = durable::parse_marker(bytes)) {
    require(durable::parse_marker(durable::encode_marker(*version)) == version);
  }
  durable::Batch batch;
  std::string_view rest = bytes;
  while (const auto change = durable::take_change(rest)) {
    batch.add(*change);
  }
  require(batch.changes() == bytes.substr(0, bytes.size() - rest.size()));
  const durable::RecordHead head = durable::record_head(1, bytes);
  std::string_view record = again.assign(head.data(), head.size()).append(bytes);
  require(durable::take_record(record, 1).has_value() == rest.empty());
  record = bytes;
  require(durable::take_record(record, 1).has_value() == (record != bytes));
  return 0;
}
