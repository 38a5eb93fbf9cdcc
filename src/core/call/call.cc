#include "core/call/call.h"

#include <atomic>

namespace kvferry::call {

ClientId reserve_client_ids() noexcept {
  static std::atomic<std::uint64_t> listeners{0};
  return ((listeners.fetch_add(1, std::memory_order_relaxed) + 1) << kLaneBits) + 1;
}

bool is_hidden(Quiet quiet, memcache::ReplyCode code) noexcept {
  using memcache::ReplyCode;
  switch (quiet) {
    case Quiet::No:
      return false;
    case Quiet::All:
      return true;
    case Quiet::Success:
      return code == ReplyCode::MetaHd || code == ReplyCode::MetaVa;
    case Quiet::Miss:
      return code == ReplyCode::MetaEn || code == ReplyCode::End;
    case Quiet::Done:
      // The route may have answered with the reply to a different command than the client's.
      return code == ReplyCode::MetaHd || code == ReplyCode::MetaVa || code == ReplyCode::MetaMe ||
             code == ReplyCode::MetaEn || code == ReplyCode::Value || code == ReplyCode::End ||
             code == ReplyCode::Ok || code == ReplyCode::Number;
    case Quiet::Good:
      return !memcache::is_error(code);
  }
  return false;
}

}  // namespace kvferry::call
