#include "proxy/fanout/multiget.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "core/base/line_end.h"
#include "core/base/prefetch.h"
#include "core/protocol/memcache/item_header.h"
#include "core/protocol/memcache/reply.h"
#include "proxy/fanout/merge_failure.h"
#include "proxy/fanout/multigets.h"

namespace kvferry::fanout {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;
using memcache::ScanEvent;

namespace {

/// This replaces kMergeBufferBytes while the memory limit is reached.
constexpr std::size_t kScarceBufferBytes = std::size_t{16} * 1024;
/// At most this much of one buffer is prefetched, because the CPU prefetches the rest by itself.
constexpr std::size_t kPrefetchBytesMax = 12 * base::kCacheLineBytes;

}  // namespace

MultiGet::MultiGet(MultiGets& home, Call& parent, const MergeRules& rules)
    : home_(home),
      parent_(parent),
      words_(rules.words),
      resume_task_(net::Task::Callback::to<&MultiGet::on_resumed>(this)),
      on_partial_(rules.on_partial),
      form_(rules.form) {}

base::BlockPool& MultiGet::blocks() {
  return home_.loop_.blocks();
}

/// With thousands of gets in flight, a get's state has left the CPU cache when its replies arrive.
/// Prefetching all of it together overlaps the cache misses.
void MultiGet::prefetch_for_merging() const {
  base::prefetch(parts_, kPrefetchBytesMax);
  if (parts_left_ != 1) {
    return;
  }
  base::prefetch(&parent_, sizeof(Call));
  base::prefetch(parent_.next_at_owner, sizeof(Call));
  for (const Part& part : std::span(parts_, part_count_)) {
    const std::string_view items = part.items.front();
    base::prefetch(items.data(), std::min(items.size(), kPrefetchBytesMax));
  }
}

Flow MultiGet::on_reply(Call& call, const ReplyPart& reply) {
  if (reply.is_first) {
    prefetch_for_merging();
  }
  Part& part = parts_[call.owner_index];
  // If the last outstanding part arrives in one piece, it is forwarded from the receive buffer.
  part.is_direct = parts_left_ == 1 && reply.is_first && reply.is_last && !is_starting_ &&
                   is_of_items(reply.code);
  if (part.is_direct && part_count_ == 1 && !is_row() && !is_discarding_ &&
      reply.bytes.ends_with(memcache::kEndLine)) {
    // This reply covers all keys, so there is nothing to merge.
    finish_part(part);
    finish(reply.bytes, reply.code);
    return Flow::Continue;
  }
  const std::size_t kept_before = kept_bytes_;
  if (!is_discarding_) {
    take(part, reply);
  }
  if (kept_bytes_ != kept_before) {
    home_.on_kept(kept_bytes_ - kept_before);
  }
  if (reply.is_last) {
    finish_part(part);
  } else if (part.items.size() > kScarceBufferBytes && blocks().budget().is_exhausted()) {
    // Memory is short, so shrink the window. A client may have a thousand gets in flight, each with
    // a window for every part.
    window_bytes_ = kScarceBufferBytes;
    is_early_ = true;
  } else if (part.items.size() > kMergeBufferBytes) {
    is_early_ = true;
  }
  if (is_starting_) {
    return Flow::Continue;
  }
  if ((parts_left_ == 0 || is_early_) && pass_on()) {
    return Flow::Continue;
  }
  keep_direct(part);
  if (!reply.is_last && part.items.size() > window_bytes_) {
    call.is_paused = true;
    return Flow::Pause;
  }
  return Flow::Continue;
}

void MultiGet::on_blocked(Call& call) {
  if (is_parent_paused_) {
    parent_.sink->on_blocked(parent_);
    return;
  }
  // This part is paused behind a slower backend. Buffer more of it rather than block other clients.
  window_bytes_ = call::kSpillBytesMax;
  unpause(parts_[call.owner_index]);
}

void MultiGet::take(Part& part, const ReplyPart& reply) {
  if (reply.is_broken) {
    part.cut_key = part.item_key;
    fail(part, words_.cut_line, reply.failure);
    return;
  }
  if (part.is_failed) {
    return;
  }
  if (part.is_direct) {
    part.direct = reply.bytes;
  }
  const bool is_usual =
      reply.is_first && reply.is_last && !is_row() && reply.bytes.size() <= kJoinBytesMax;
  const std::string_view rest = is_usual ? take_whole(part, reply.bytes) : reply.bytes;
  if (rest.empty()) {
    return;
  }
  part.scanner.feed(rest);
  for (bool goes_on = true; goes_on;) {
    const ScanEvent event = part.scanner.next();
    switch (event.kind) {
      case ScanEvent::Kind::NeedChunk:
        return;
      case ScanEvent::Kind::End:
        goes_on = take_end(part);
        break;
      case ScanEvent::Kind::Error:
        goes_on = take_line(part, event, reply.failure);
        break;
      case ScanEvent::Kind::ItemRest:
        if (event.is_item_complete && !is_row()) {
          part.item_key = kNone;
        }
        keep(part, event.bytes);
        break;
      case ScanEvent::Kind::Item:
        goes_on = take_item(part, event);
        break;
    }
  }
}

/// Takes the ordinary items at the front of `reply`, which is a part's whole reply, and an END that
/// follows them. Returns the rest for the scanner.
std::string_view MultiGet::take_whole(Part& part, std::string_view reply) {
  std::string_view rest = reply;
  std::uint32_t taken = 0;
  while (rest.size() > memcache::kEndLine.size()) {
    const memcache::ItemHeader header = memcache::peek_item_header(rest);
    const std::size_t bytes = header.line_bytes + header.value_bytes + base::kLineEnd.size();
    if (header.line_bytes == 0 || bytes > rest.size()) {
      break;
    }
    const std::uint32_t index =
        match(part, {rest.data() + memcache::ItemHeader::kWord.size(), header.key_bytes});
    if (index == kNone) {
      break;
    }
    Key& key = keys_[index];
    key.state = KeyState::Item;
    key.begin = taken;
    key.item_left = static_cast<std::uint32_t>(bytes);
    taken += key.item_left;
    rest.remove_prefix(bytes);
  }
  if (!part.is_direct) {
    keep(part, reply.substr(0, taken));
  }
  if (rest != memcache::kEndLine) {
    return rest;
  }
  ++whole_parts_;
  whole_bytes_ += taken;
  return {};
}

inline std::uint32_t MultiGet::match(Part& part, std::string_view key) {
  std::uint32_t index = part.next_key;
  while (index != kNone && text_of(keys_[index]) != key) {
    index = keys_[index].next_of_part;
  }
  if (index == kNone) [[unlikely]] {
    // An unrequested key does not make the waiting keys misses. They fail with the part.
    return kNone;
  }
  for (std::uint32_t i = part.next_key; i != index; i = keys_[i].next_of_part) {
    keys_[i].state = KeyState::Miss;
  }
  part.next_key = keys_[index].next_of_part;
  return index;
}

bool MultiGet::take_item(Part& part, const ScanEvent& event) {
  if (is_row()) {
    if (part.next_key == kNone || keys_[part.next_key].state != KeyState::Waiting) {
      fail(part, words_.cut_line, kBadPart);
      return false;
    }
    put_item(part, part.next_key, event);
    part.item_key = part.next_key;
    return true;
  }
  const std::uint32_t index = match(part, event.key);
  if (index == kNone) {
    fail(part, words_.foreign_key_line, kBadPart);
    return false;
  }
  put_item(part, index, event);
  part.item_key = event.is_item_complete ? kNone : index;
  return true;
}

void MultiGet::put_item(Part& part, std::uint32_t index, const ScanEvent& event) {
  Key& key = keys_[index];
  key.state = KeyState::Item;
  key.item_left = static_cast<std::uint32_t>(event.total_bytes);
  if (part.is_direct) {
    key.begin = static_cast<std::uint32_t>(event.bytes.data() - part.direct.data());
  } else {
    keep(part, event.bytes);
  }
}

bool MultiGet::take_end(Part& part) {
  if (!is_row() || part.next_key == kNone) {
    return false;
  }
  Key& key = keys_[part.next_key];
  if (key.state == KeyState::Waiting) {
    key.state = KeyState::Miss;
  }
  part.next_key = key.next_of_part;
  part.item_key = kNone;
  return true;
}

/// Takes a line that is neither an item nor END. Error lines and replies to other commands go to
/// the client. Unknown reply words and values of another kind do not.
bool MultiGet::take_line(Part& part, const ScanEvent& line, call::Failure failure) {
  const ReplyCode code = memcache::find_reply_code(line.bytes);
  const bool is_answer = code != ReplyCode::Other && code != ReplyCode::None;
  if (!is_row() || part.next_key == kNone || code == ReplyCode::MetaVa) {
    const bool is_shown = is_answer && code != ReplyCode::MetaVa;
    fail(part, is_shown ? line.bytes : words_.cut_line, is_shown ? failure : kBadPart);
    return false;
  }
  Key& key = keys_[part.next_key];
  if (is_answer) {
    ScanEvent item = line;
    item.total_bytes = line.bytes.size();
    put_item(part, part.next_key, item);
  } else {
    key.state = KeyState::Failed;
  }
  part.next_key = key.next_of_part;
  return true;
}

void MultiGet::keep(Part& part, std::string_view bytes) {
  part.items.append(blocks(), bytes);
  kept_bytes_ += bytes.size();
}

void MultiGet::fail(Part& part, std::string_view line, call::Failure failure) {
  if (!std::exchange(part.is_failed, true)) {
    part.failure = failure;
    on_partial_ = on_partial_after(on_partial_, failure);
    part.error.append(blocks(), line);
  }
}

void MultiGet::finish_part(Part& part) {
  home_.calls_.release(*std::exchange(part.call, nullptr));
  --parts_left_;
  if (is_row() && part.next_key != kNone) {
    fail(part, words_.cut_line, kLostPart);  // The replies that are missing will not come.
  }
}

void MultiGet::keep_direct(Part& part) {
  if (part.direct.empty()) {
    return;
  }
  const std::size_t kept_before = kept_bytes_;
  for (std::uint32_t i = next_key_; i < key_count_; ++i) {
    const Key& key = keys_[i];
    if (&parts_[key.part] == &part && key.state == KeyState::Item) {
      keep(part, part.direct.substr(key.begin, key.item_left));
    }
  }
  home_.on_kept(kept_bytes_ - kept_before);
  part.direct = {};
  part.is_direct = false;
}

const MultiGet::Part* MultiGet::first_failed() const {
  const Part* end = parts_ + part_count_;
  const Part* found = std::find_if(static_cast<const Part*>(parts_), end,
                                   [](const Part& part) { return part.is_failed; });
  return found == end ? nullptr : found;
}

bool MultiGet::pass_on() {
  if (is_discarding_) {
    if (parts_left_ != 0) {
      return false;
    }
    finish({}, ReplyCode::ServerError, is_broken_ ? kLostPart : call::Failure{});
    return true;
  }
  if (whole_parts_ == part_count_ && whole_bytes_ + memcache::kEndLine.size() <= kJoinBytesMax)
      [[likely]] {
    pass_joined();
    return true;
  }
  if (on_partial_ == backend::OnPartial::Error && !is_early_) {
    if (const Part* failed = first_failed()) {
      finish_failed(*failed);
      return true;
    }
  }
  while (next_key_ < key_count_) {
    if (is_parent_paused_) {
      return false;
    }
    Key& key = keys_[next_key_];
    Part& part = parts_[key.part];
    if (next_key_ == part.cut_key &&
        (key.state != KeyState::Passing || part.items.size() < key.item_left)) {
      if (key.state == KeyState::Passing) {
        const bool is_over = parts_left_ == 0;
        give_up();  // If `is_over`, this destroys the object.
        return is_over;
      }
      // None of the truncated item was forwarded, so its key fails like the later ones.
      part.items.clear();
      key.state = KeyState::Waiting;
      key.item_left = 0;
    }
    if (!pass_on_key(key)) {
      return false;
    }
    ++next_key_;
  }
  if (is_parent_paused_ || parts_left_ != 0) {
    return false;
  }
  finish_all();
  return true;
}

void MultiGet::pass_joined() {
  static_assert(kJoinBytesMax <= base::kBlockBytesLarge - sizeof(base::Block),
                "what take_whole() keeps of a part lies in one block");
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): only what is written is read
  std::array<char, kJoinBytesMax> text;
  char* end = text.data();
  for (const Key& key : std::span(keys_, key_count_)) {
    if (key.state == KeyState::Item) {
      const Part& part = parts_[key.part];
      const char* const items = part.is_direct ? part.direct.data() : part.items.front().data();
      std::memcpy(end, items + key.begin, key.item_left);
      end += key.item_left;
    }
  }
  std::memcpy(end, memcache::kEndLine.data(), memcache::kEndLine.size());
  finish({text.data(), whole_bytes_ + memcache::kEndLine.size()},
         whole_bytes_ == 0 ? ReplyCode::End : ReplyCode::Value);
}

bool MultiGet::pass_on_key(Key& key) {
  Part& part = parts_[key.part];
  switch (key.state) {
    case KeyState::Miss:
      return true;
    case KeyState::Failed:
      pass(words_.cut_line);
      return true;
    case KeyState::Item:
    case KeyState::Passing:
      return pass_on_item(key, part);
    case KeyState::Waiting:
      if (part.call != nullptr) {
        return false;
      }
      if (part.is_failed && on_partial_ == backend::OnPartial::Element) {
        pass(part.error.front());
      }
      return true;
  }
  return true;
}

bool MultiGet::pass_on_item(Key& key, Part& part) {
  if (!part.direct.empty()) {
    if (is_parent_paused_) {
      return false;
    }
    pass(part.direct.substr(key.begin, std::exchange(key.item_left, 0)));
    return true;
  }
  while (key.item_left > 0 && !part.items.empty() && !is_parent_paused_) {
    const std::string_view run = part.items.front().substr(0, key.item_left);
    key.state = KeyState::Passing;
    key.item_left -= static_cast<std::uint32_t>(run.size());
    pass(run);
    part.items.consume(run.size());
    if (is_early_) {  // Otherwise all bytes are released together at the end.
      kept_bytes_ -= run.size();
      home_.on_dropped(run.size());
    }
  }
  unpause(part);
  return key.item_left == 0;
}

void MultiGet::finish_all() {
  const Part* failed = first_failed();
  if (failed != nullptr && on_partial_ == backend::OnPartial::Error) {
    finish_failed(*failed);
    return;
  }
  finish(memcache::kEndLine, ReplyCode::End);
}

void MultiGet::give_up() {
  // An item was partly forwarded and its rest will never come, so the parent's reply is broken. The
  // object still waits for the outstanding parts, because it owns their calls.
  is_broken_ = true;
  if (parts_left_ == 0) {
    finish({}, ReplyCode::ServerError, kLostPart);
  } else {
    discard(parent_);
  }
}

void MultiGet::finish_failed(const Part& part) {
  finish(part.error.front(), ReplyCode::ServerError,
         merged_failure(part.failure.kind, std::span(parts_, part_count_), &Part::failure));
}

void MultiGet::finish(std::string_view bytes, ReplyCode code, call::Failure failure) {
  const bool is_first = !std::exchange(has_passed_, true);
  Call& parent = parent_;
  home_.on_dropped(kept_bytes_);
  home_.on_over(key_count_);
  parent.sink->on_reply(parent, ReplyPart{.bytes = bytes,
                                          .code = is_first ? code : ReplyCode::Value,
                                          .is_first = is_first,
                                          .is_last = true,
                                          .is_broken = is_broken_ && !is_first,
                                          .failure = failure});
  home_.release(*this);
}

void MultiGet::pass(std::string_view bytes) {
  const bool is_first = !std::exchange(has_passed_, true);
  const Flow flow = parent_.sink->on_reply(parent_, ReplyPart{.bytes = bytes,
                                                              .code = ReplyCode::Value,
                                                              .is_first = is_first,
                                                              .is_last = false,
                                                              .is_sure = !is_early_});
  if (flow == Flow::Pause) {
    is_parent_paused_ = true;
  }
}

void MultiGet::unpause(Part& part) const {
  if (part.call != nullptr && part.call->is_paused && part.items.size() <= window_bytes_ / 2) {
    part.call->is_paused = false;
    part.call->source->resume(*part.call);
  }
}

void MultiGet::resume(Call& /*call*/) {
  is_parent_paused_ = false;
  home_.loop_.defer(resume_task_);
}

void MultiGet::discard(Call& /*call*/) {
  is_discarding_ = true;
  is_parent_paused_ = false;
  for (std::uint16_t i = 0; i < part_count_; ++i) {
    Part& part = parts_[i];
    part.items.clear();
    if (part.call != nullptr && std::exchange(part.call->is_paused, false)) {
      part.call->source->discard(*part.call);
    }
  }
  home_.loop_.defer(resume_task_);
}

}  // namespace kvferry::fanout
