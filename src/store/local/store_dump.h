// StoreDump: the reply to `lru_crawler metadump` and `mgdump`: a line for each item.
//
// The client's back-pressure paces the dump. Items that are stored meanwhile may be missing.
//
// Source:  The format follows the lru_crawler commands in memcached's protocol.txt.
// Threads: One worker uses it.
#pragma once

#include <string>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "store/cache/store.h"

namespace kvferry::local {

class StoreDump final : public call::ReplySource {
 public:
  enum class Form : std::uint8_t {
    Meta,  // key=<k> exp=<e> la=<l> cas=<c> fetch=<yes|no> cls=1 size=<n>
    Keys,  // mg <k>
  };
  using Finished = base::Delegate<void(StoreDump&)>;

  /// `finished` is called just before the last part is delivered, and may destroy the dump.
  StoreDump(store::Store& store, Form form, base::Instant now, Finished finished) noexcept
      : store_(store), form_(form), now_(now), finished_(finished) {}

  /// Sends lines until the dump ends or the sink pauses it.
  /// The store, `call` and this object must live until `finished` is called.
  void run(call::Call& call);

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

 private:
  void on_item(const store::ItemView& item);
  void finish(call::Call& call, const std::string& last);

  store::Store& store_;
  const Form form_;
  const base::Instant now_;
  const Finished finished_;
  store::WalkPlace place_;
  std::string lines_ = "OK\r\n";
  bool has_begun_ = false;
};

}  // namespace kvferry::local
