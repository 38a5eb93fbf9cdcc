#include "store/local/store_transfers.h"

#include <algorithm>
#include <span>

#include "core/base/check.h"
#include "core/base/line_end.h"
#include "store/local/store_target.h"

namespace kvferry::local {

namespace {

/// Copies `text` into `place` and returns the copy.
std::string_view keep(std::string_view text, std::span<char> place) noexcept {
  KVF_CHECK(text.size() <= place.size());
  text.copy(place.data(), text.size());
  return {place.data(), text.size()};
}

}  // namespace

bool offer_pieces(call::Call& call, std::string_view head, const store::ItemRef& pieces,
                  std::array<std::string_view, 2> tail) {
  // This covers 1 MiB. A socket would not take more at once, and the sink cannot pause these bytes.
  constexpr std::size_t kPiecesMax = 129;
  std::array<std::string_view, kPiecesMax + 3> runs{head};
  std::size_t count = 1;
  for (const store::Piece* piece = pieces.peek(); piece != nullptr;
       piece = store::next_piece(*piece)) {
    if (count > kPiecesMax) {
      return false;
    }
    runs[count++] = piece->view();
  }
  runs[count++] = tail[0];
  runs[count++] = tail[1];
  return call.sink->take_runs(call, std::span(runs).first(count));
}

bool Delivery::offer_value(std::string_view head) {
  const bool ends = !retrieval_.is_meta && retrieval_.keys.rest().empty();
  if (!offer_pieces(*call_, head, pieces_,
                    {std::string_view(rest_.data(), rest_bytes_), ends ? "\r\nEND\r\n" : "\r\n"})) {
    return false;
  }
  retrieval_.has_begun = true;
  retrieval_.has_ended = ends;
  has_value_ = false;
  pieces_.release();
  return true;
}

void Delivery::take_value(const store::ItemView& item) noexcept {
  pieces_ = item.pin();
  rest_bytes_ = keep(item.value, rest_).size();
  has_value_ = true;
}

void Delivery::keep_keys() {
  if (!owns_keys_) {
    kept_keys_ = retrieval_.keys.rest();
    retrieval_.keys = memcache::KeyWalker(kept_keys_);
    owns_keys_ = true;
  }
}

void Delivery::resume(call::Call& call) {
  KVF_DCHECK(call_ == &call);
  target_.continue_retrieval(call, &retrieval_, this);
}

void Delivery::discard(call::Call& call) {
  KVF_DCHECK(call_ == &call);
  Retrieval retrieval = retrieval_;
  StoreTarget& target = target_;
  target.release(*this);  // This destroys the object.
  StoreTarget::send_part(call, retrieval, {}, true);
}

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): its texts are filled as used
Upload::Upload(StoreTarget& target, const StorageOrder& order, std::uint64_t value_bytes) noexcept
    : target_(target), order_(order), value_bytes_(value_bytes), missing_bytes_(value_bytes) {
  order_.key = keep(order.key, key_text_);
  order_.flags.opaque = keep(order.flags.opaque, opaque_text_);
}

bool Upload::take(std::string_view bytes) noexcept {
  if (!is_small()) {
    return pending_.append(bytes, target_.now());
  }
  bytes.copy(small_.data() + (value_bytes_ - missing_bytes_), bytes.size());
  return true;
}

call::Flow Upload::on_body(call::Call& call, std::string_view bytes, bool is_last) {
  const auto value_part =
      static_cast<std::size_t>(std::min<std::uint64_t>(bytes.size(), missing_bytes_));
  if (value_part > 0 && has_memory_ && !take(bytes.substr(0, value_part))) {
    // Memory has run out. Read and discard the rest of the value, and report the error at its end.
    has_memory_ = false;
    pending_.drop();
  }
  missing_bytes_ -= value_part;
  for (const char byte : bytes.substr(value_part)) {
    is_end_good_ =
        is_end_good_ && end_bytes_ < base::kLineEnd.size() && byte == base::kLineEnd[end_bytes_];
    ++end_bytes_;
  }
  if (is_last) {
    target_.finish_upload(call, *this);
  }
  return call::Flow::Continue;
}

void Upload::on_body_lost(call::Call& call) {
  is_end_good_ = false;
  target_.finish_upload(call, *this);
}

}  // namespace kvferry::local
