#include "proxy/pool/memcache/pool_gets.h"

#include <algorithm>
#include <array>
#include <string>

#include "core/base/line_end.h"
#include "core/protocol/memcache/token_walker.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/memcache/gutter.h"

namespace kvferry::pool {

using call::Call;

namespace {

constexpr fanout::MergeWords kPoolMergeWords{
    .cut_line = "SERVER_ERROR kvferry: connection to backend lost\r\n",
    .foreign_key_line = "SERVER_ERROR kvferry: backend sent a key that was not asked for\r\n"};

/// The words before the keys, separated by single spaces. Each part's line begins with them.
class GetHead {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): only what is written is read
  explicit GetHead(const memcache::Request& request) {
    const std::string_view line = request.line;
    memcache::TokenWalker words(
        line.substr(0, static_cast<std::size_t>(request.keys.data() - line.data())));
    for (std::string_view word = words.next(); !word.empty(); word = words.next()) {
      if (size_ != 0) {
        bytes_[size_++] = ' ';
      }
      std::ranges::copy(word, bytes_.begin() + size_);
      size_ += word.size();
    }
  }

  /// This fits the longest command, a space and the exptime.
  static constexpr std::size_t kBytesMax = 5 + memcache::kExptimeBytesMax;

  std::string_view text() const { return {bytes_.data(), size_}; }

 private:
  std::array<char, kBytesMax> bytes_;
  std::size_t size_ = 0;
};

constexpr std::size_t kTouchKeysBytesMax =
    fanout::kTouchLineBytesMax - GetHead::kBytesMax - base::kLineEnd.size();
static_assert(1 + memcache::kKeyBytesMax <= kTouchKeysBytesMax);
/// The number of parts stays within kGetPartsMax. Any two consecutive parts of one backend exceed
/// kTouchKeysBytesMax together, which bounds them to half of the limit. The other half is for each
/// backend's last part, which may be small.
static_assert(2 * memcache::kGetLineBytesMax / kTouchKeysBytesMax <= fanout::kGetPartsMax / 2);

}  // namespace

bool PoolGets::start(Call& parent, const memcache::Request& request,
                     const placement::Placement& placement,
                     const std::vector<std::unique_ptr<backend::Backend>>& backends,
                     backend::OnPartial on_partial, std::uint64_t& random_state) {
  begin(request.key_count);
  // The gutter counts as one more backend.
  const auto gutter_place = static_cast<std::uint32_t>(backends.size());
  const bool is_placed = place_keys(request, placement, gutter_place, random_state);
  if (is_placed) {
    const std::size_t keys_bytes_max =
        fanout::may_line_be_long(request.command) ? memcache::kGetLineBytesMax : kTouchKeysBytesMax;
    number_parts(backends.size() + 1, keys_bytes_max);
    send(parent, request, backends, on_partial);
  }
  end();
  return is_placed;
}

bool PoolGets::place_keys(const memcache::Request& request, const placement::Placement& placement,
                          std::uint32_t gutter_place, std::uint64_t& random_state) {
  memcache::KeyWalker walker(request.keys);
  for (std::string_view key = walker.next(); !key.empty(); key = walker.next()) {
    std::uint32_t backend = placement.select(key, random_state);
    if (backend == placement::kNoServer) [[unlikely]] {
      if (!gutter_.is_there()) {
        return false;
      }
      backend = gutter_place;
    }
    places().push_back(Place{.key = key, .part = backend});
  }
  return true;
}

void PoolGets::number_parts(std::size_t backend_count, std::size_t keys_bytes_max) {
  open_parts_.resize(std::max(open_parts_.size(), backend_count));
  backend_of_part_.clear();
  for (Place& place : places()) {
    OpenPart& part = open_parts_[place.part];
    const std::size_t bytes = 1 + place.key.size();
    if (part.number == placement::kNoServer || bytes > keys_bytes_max - part.keys_bytes) {
      part.number = static_cast<std::uint32_t>(backend_of_part_.size());
      part.keys_bytes = 0;
      backend_of_part_.push_back(place.part);
    }
    part.keys_bytes += bytes;
    place.part = part.number;
  }
  for (const std::uint32_t backend : backend_of_part_) {
    open_parts_[backend] = OpenPart();
  }
}

void PoolGets::send(Call& parent, const memcache::Request& request,
                    const std::vector<std::unique_ptr<backend::Backend>>& backends,
                    backend::OnPartial on_partial) {
  if (backend_of_part_.size() == 1 && backend_of_part_.front() == backends.size()) [[unlikely]] {
    gutter_.send(parent, request);
    return;
  }
  // Forward the get whole only with on_partial: error, because only a merge can replace the
  // backend's failure with misses.
  if (backend_of_part_.size() == 1 && !is_too_long(request) &&
      on_partial == backend::OnPartial::Error) {
    parent.key_count = request.key_count;
    backends[backend_of_part_.front()]->forward(parent, request.line);
    return;
  }
  fanout::MultiGet& multiget =
      make(parent, request.keys.size(), backend_of_part_.size(),
           fanout::MergeRules{
               .on_partial = on_partial, .form = fanout::GetForm::Wide, .words = kPoolMergeWords});
  const GetHead head(request);
  for (std::uint16_t part = 0; part < part_count(multiget); ++part) {
    if (backend_of_part_[part] == backends.size()) [[unlikely]] {
      send_to_gutter(multiget, part, head.text());
    } else {
      send_part(multiget, part, *backends[backend_of_part_[part]], head.text());
    }
  }
  start_passing(multiget);
}

void PoolGets::send_to_gutter(const fanout::MultiGet& multiget, std::uint16_t index,
                              std::string_view head) {
  std::string line(head);
  for_each_key(multiget, index, [&](std::string_view key) { line.append(" ").append(key); });
  gutter_.send_line(call_of(multiget, index), line.append(base::kLineEnd));
}

void PoolGets::send_part(const fanout::MultiGet& multiget, std::uint16_t index,
                         backend::Backend& backend, std::string_view head) {
  Call& call = call_of(multiget, index);
  backend::Failure why;
  backend::Link* link = backend.admit(call, why);
  if (link == nullptr) {
    backend.refuse(call, why);
    return;
  }
  link->write(head);
  std::size_t bytes = head.size() + base::kLineEnd.size();
  call.key_count = 0;
  for_each_key(multiget, index, [&](std::string_view key) {
    ++call.key_count;
    link->write(" ");
    link->write(key);
    bytes += 1 + key.size();
  });
  link->write(base::kLineEnd);
  backend.stats().bytes_sent.add(bytes);
  backend.stats().fragments.add(1);
  link->commit(call);
}

}  // namespace kvferry::pool
