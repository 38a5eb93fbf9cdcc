#include "proxy/pool/redis/redis_splits.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/line_end.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/fanout/multigets.h"
#include "proxy/placement/key_hash.h"
#include "proxy/pool/redis/fleet/replica_reads.h"
#include "proxy/pool/redis/redis_upload.h"

namespace kvferry::pool {

using call::Call;
using redis::Request;

namespace {

/// Larger buffers of a part's own request are freed after use.
constexpr std::size_t kPartBytesKept = std::size_t{64} * 1024;
constexpr std::uint8_t kBundlePartsMax = 32;

/// Writes the parts that have one key, as most in a cluster do, from the client's own bytes.
class OneKeyWriter {
 public:
  explicit OneKeyWriter(const Request& request) : request_(request) {
    const std::string_view name = request.args.front();
    if (RedisSplits::stride_of(request.command) == 1 && name.size() <= kNameBytesMax &&
        request.bytes.starts_with('*')) {
      const auto put = [this](std::string_view piece) {
        head_bytes_ += piece.copy(head_.data() + head_bytes_, piece.size());
      };
      put("*2\r\n");
      resp::write_bulk(name, put);
    }
  }

  /// Returns the size of the part, or 0 if it has written nothing because the request's bytes do
  /// not contain its arguments.
  std::size_t write(backend::Link& link, std::uint32_t key) const {
    // The bulk string of a key begins where that of the argument before it ends.
    const std::size_t begin = end_of(request_.args[key]);
    const std::size_t end = end_of(request_.args[key + 1]);
    if (head_bytes_ == 0 || begin >= end || end > request_.bytes.size() ||
        request_.bytes[begin] != '$') [[unlikely]] {
      return 0;
    }
    link.write({head_.data(), head_bytes_});
    link.write({request_.bytes.data() + begin, end - begin});
    return head_bytes_ + end - begin;
  }

 private:
  static constexpr std::size_t kNameBytesMax = 16;

  /// Returns the offset behind the line end of `arg`. It is out of range for an `arg` elsewhere.
  std::size_t end_of(std::string_view arg) const {
    return reinterpret_cast<std::uintptr_t>(arg.data()) + arg.size() + base::kLineEndBytes -
           reinterpret_cast<std::uintptr_t>(request_.bytes.data());
  }

  const Request& request_;
  std::array<char, 2 * kNameBytesMax> head_{};
  std::size_t head_bytes_ = 0;
};

}  // namespace

/// A node refuses keys of different slots even if it owns them all.
std::uint32_t RedisSplits::place_slots(const Request& request) {
  const std::uint32_t stride = stride_of(request.command);
  places_.resize((request.args.size() - 1) / stride);
  std::uint32_t differences = 0;
  for (std::size_t i = 0; i < places_.size(); ++i) {
    places_[i] = placement::cluster_slot(request.args[1 + i * stride]);
    differences |= places_[i] ^ places_.front();
  }
  const std::uint32_t batch = options().redis.split_batch;
  return differences == 0 && (batch == 0 || places_.size() <= batch)
             ? kept_.snapshot().placement->shard_of_slot(places_.front())
             : kSeveral;
}

std::uint32_t RedisSplits::place(const Request& request) {
  if (is_cluster()) {
    return place_slots(request);
  }
  const std::uint32_t stride = stride_of(request.command);
  places_.resize((request.args.size() - 1) / stride);
  kept_.snapshot().placement->select_each(request.args.subspan(1), stride, places_,
                                          kept_.random_state());
  std::uint32_t differences = 0;  // Bitwise, because a branch on a hash is unpredictable.
  for (std::uint32_t& backend : places_) {
    if (backend == placement::kNoServer) [[unlikely]] {
      if (!gutter_.is_there()) {
        return placement::kNoServer;
      }
      backend = gutter_place();
    }
    differences |= backend ^ places_.front();
  }
  const std::uint32_t first = places_.empty() ? placement::kNoServer : places_.front();
  const bool is_one = differences == 0;
  const std::uint32_t batch = options().redis.split_batch;
  if (is_one && first == gutter_place()) [[unlikely]] {
    return placement::kNoServer;  // The whole request goes to the gutter.
  }
  return is_one && (batch == 0 || places_.size() <= batch) ? first : kSeveral;
}

void RedisSplits::number_parts(std::uint32_t batch) {
  part_of_place_.resize(is_cluster() ? placement::kSlotCount : kept_.list().size() + 1,
                        placement::kNoServer);
  backend_of_part_.clear();
  keys_of_part_.clear();
  for (std::uint32_t& place : places_) {
    std::uint32_t& part = part_of_place_[place];
    if (part == placement::kNoServer || (batch != 0 && keys_of_part_[part] == batch)) {
      part = static_cast<std::uint32_t>(backend_of_part_.size());
      backend_of_part_.push_back(place);
      keys_of_part_.push_back(0);
    }
    ++keys_of_part_[part];
    place = part;
  }
  for (std::uint32_t& place : backend_of_part_) {
    part_of_place_[place] = placement::kNoServer;
    place = is_cluster() ? kept_.snapshot().placement->shard_of_slot(place) : place;
  }
}

RedisSplits::Load RedisSplits::start(Call& parent, const Request& request, redis::Merge merge) {
  number_parts(options().redis.split_batch);
  inflight_max_ = 0;
  RedisSplit& split = make(parent, request, merge);
  if (may_bundle(parent, request)) {
    send_bundles(split, request);
  } else {
    for (std::uint32_t part = 0; part < split.part_count_; ++part) {
      send_part(split, part, request);
    }
  }
  trim();
  split.is_starting_ = false;
  if (split.parts_left_ == 0) {
    split.finish_all();
  }
  return is_cluster() && inflight_max_ > options().max_inflight / 2 ? Load::Crowded : Load::Normal;
}

RedisSplit& RedisSplits::make(Call& parent, const Request& request, redis::Merge merge) {
  const std::size_t part_count = backend_of_part_.size();
  const std::size_t bytes = sizeof(RedisSplit) + part_count * sizeof(RedisSplit::Part) +
                            places_.size() * sizeof(RedisSplit::Key);
  fanout::Room room;
  char* memory = fanout::acquire_room(loop_.blocks(), bytes, room);
  loop_.blocks().prefetch_small(std::min(bytes, base::kBlockBytesSmall));  // For the next split.
  auto& split = *new (memory) RedisSplit(*this, parent, request, merge);
  split.room_ = room;
  memory += sizeof(RedisSplit);
  split.parts_ = reinterpret_cast<RedisSplit::Part*>(memory);
  std::uninitialized_default_construct_n(split.parts_, part_count);
  split.keys_ = reinterpret_cast<RedisSplit::Key*>(memory + part_count * sizeof(RedisSplit::Part));
  split.key_count_ = static_cast<std::uint32_t>(places_.size());
  split.part_count_ = split.parts_left_ = static_cast<std::uint32_t>(part_count);
  for (std::uint32_t i = 0; i < split.part_count_; ++i) {
    split.parts_[i].shard = backend_of_part_[i];
    split.parts_[i].key_count = keys_of_part_[i];
  }
  // Linking from the last key to the first needs no branch for the first key of a part.
  for (std::uint32_t i = split.key_count_; i-- > 0;) {
    RedisSplit::Part& part = split.parts_[places_[i]];
    new (split.keys_ + i)
        RedisSplit::Key{.part = places_[i], .next_of_part = std::exchange(part.first_key, i)};
  }
  parent.source = &split;
  return split;
}

template <typename Write>
void RedisSplits::write_part(const RedisSplit& split, std::uint32_t index, const Request& request,
                             Write write) {
  const RedisSplit::Part& part = split.parts_[index];
  const std::uint32_t stride = stride_of(request.command);
  resp::RequestBatcher batcher(1 + std::size_t{part.key_count} * stride, write);
  batcher.add(request.args.front());
  for (std::uint32_t i = part.first_key; i != RedisSplit::kNone; i = split.keys_[i].next_of_part) {
    for (const std::string_view word : request.args.subspan(1 + std::size_t{i} * stride, stride)) {
      batcher.add(word);
    }
  }
  batcher.flush();
}

template <typename Use>
void RedisSplits::with_part(const RedisSplit& split, std::uint32_t index, const Request& request,
                            Use use) {
  const std::uint32_t stride = stride_of(request.command);
  // The buffers are taken out, because `use` may start another split.
  std::vector<std::string_view> args = std::exchange(part_args_, {});
  std::string bytes = std::exchange(part_bytes_, {});
  args.assign(1, request.args.front());
  for (std::uint32_t i = split.parts_[index].first_key; i != RedisSplit::kNone;
       i = split.keys_[i].next_of_part) {
    const auto words = request.args.subspan(1 + std::size_t{i} * stride, stride);
    args.insert(args.end(), words.begin(), words.end());
  }
  bytes.clear();
  resp::append_request(args, bytes);
  Request part = request;
  part.args = args;
  part.arg_count = static_cast<std::uint32_t>(args.size());
  part.bytes = bytes;
  use(part);
  if (bytes.capacity() <= kPartBytesKept) {
    part_args_ = std::move(args);
    part_bytes_ = std::move(bytes);
  }
}

/// Traced requests and those under a read policy are not bundled, because each part needs its own
/// span or its own choice of server.
bool RedisSplits::may_bundle(const Call& parent, const Request& request) const {
  return is_cluster() && redis::is_always_read(request.command) && parent.origin.trace == 0 &&
         !reads_.is_involved(parent);
}

void RedisSplits::send_bundles(RedisSplit& split, const Request& request) {
  const std::size_t shard_count = kept_.list().size();
  if (followers_of_shard_.size() < shard_count) [[unlikely]] {
    followers_of_shard_.resize(shard_count);
    bundle_of_shard_.resize(shard_count, RedisSplit::kNone);
  }
  const std::span<RedisSplit::Part> parts(split.parts_, split.part_count_);
  for (std::uint32_t i = split.part_count_; i-- > 0;) {
    RedisSplit::Part& part = parts[i];
    if (part.shard >= shard_count) [[unlikely]] {
      continue;  // No node owns its slot.
    }
    const std::uint32_t next = std::exchange(bundle_of_shard_[part.shard], i);
    if (next != RedisSplit::kNone && parts[next].followers + 1 < kBundlePartsMax) {
      part.next_in_bundle = next;
      part.followers = static_cast<std::uint8_t>(parts[next].followers + 1);
      parts[next].is_follower = true;
    }
  }
  // Reset bundle_of_shard_ first, because sending may start another split, which uses it too.
  for (const RedisSplit::Part& part : parts) {
    if (part.shard < shard_count) {
      bundle_of_shard_[part.shard] = RedisSplit::kNone;
    }
  }
  for (std::uint32_t i = 0; i < parts.size(); ++i) {
    if (!parts[i].is_follower) {
      send_bundle(split, i, request);
    }
  }
}

void RedisSplits::send_bundle(RedisSplit& split, std::uint32_t first, const Request& request) {
  const std::uint32_t shard = split.parts_[first].shard;
  const std::uint32_t followers = split.parts_[first].followers;
  if (followers == 0 || followers_of_shard_[shard] + followers > options().max_inflight / 2) {
    for (std::uint32_t i = first; i != RedisSplit::kNone;) {
      RedisSplit::Part& part = split.parts_[i];
      part.followers = 0;
      send_part(split, std::exchange(i, std::exchange(part.next_in_bundle, RedisSplit::kNone)),
                request);
    }
    return;
  }
  followers_of_shard_[shard] += followers;
  Call& call = split.make_call(first);
  call.reply_count = followers + 1;
  backend::Backend& lane = kept_.list()[shard]->lane(request.version, request.database);
  backend::Failure why;
  backend::Link* const link = lane.admit(call, why);
  if (link == nullptr) {
    lane.refuse(call, why);
    return;
  }
  const OneKeyWriter one_key(request);
  std::size_t bytes = 0;
  for (std::uint32_t i = first; i != RedisSplit::kNone; i = split.parts_[i].next_in_bundle) {
    RedisSplit::Part& part = split.parts_[i];
    std::size_t size = part.key_count == 1 ? one_key.write(*link, part.first_key) : 0;
    if (size == 0) {
      write_part(split, i, request, [&](std::string_view piece) {
        link->write(piece);
        size += piece.size();
      });
    }
    part.request_bytes = static_cast<std::uint32_t>(size);
    bytes += size;
  }
  lane.stats().bytes_sent.add(bytes);
  lane.stats().fragments.add(followers + 1);
  lane.stats().requests.add(followers);  // The link counts the first one.
  link->commit(call);
  note_load(*link, shard);
}

void RedisSplits::note_load(const backend::Link& link, std::uint32_t shard) {
  const std::uint32_t followers =
      shard < followers_of_shard_.size() ? followers_of_shard_[shard] : 0;
  inflight_max_ = std::max(inflight_max_, link.inflight() + followers);
}

void RedisSplits::send_part(RedisSplit& split, std::uint32_t index, const Request& request) {
  Call& call = split.make_call(index);
  const std::uint32_t shard = split.parts_[index].shard;
  if (shard == gutter_place()) [[unlikely]] {
    with_part(split, index, request, [&](const Request& part) { gutter_.send(call, part); });
  } else if (shard == placement::kNoServer) [[unlikely]] {
    backend::answer_no_backend(call, options());
  } else if (!reads_.is_involved(call)) [[likely]] {
    send_to_primary(split, index, call, request);
  } else if (reads_.may_leave_primary(shard, call, request)) {
    with_part(split, index, request, [&](const Request& part) { reads_.read(shard, call, part); });
  } else {
    reads_.send_to_primary(shard, call, request.command.is_write(),
                           [&](Call& sent) { send_to_primary(split, index, sent, request); });
  }
}

void RedisSplits::send_to_primary(const RedisSplit& split, std::uint32_t index, Call& call,
                                  const Request& request) {
  backend::Backend& lane =
      kept_.list()[split.parts_[index].shard]->lane(request.version, request.database);
  // A cluster's parts stay on the shared links, because thousands of small ones would queue for the
  // exclusive links.
  if (request.bytes.size() >= call::kApartBytesMin && options().sends_large_apart &&
      !is_cluster() && !call.origin.is_unawaited) [[unlikely]] {
    base::ByteChain bytes;
    write_part(split, index, request,
               [&](std::string_view piece) { bytes.append(loop_.blocks(), piece); });
    RedisUpload::start(context_, lane, call, std::move(bytes));
    return;
  }
  backend::Failure why;
  backend::Link* link = lane.admit(call, why);
  if (link == nullptr) {
    with_part(split, index, request,
              [&](const Request& part) { lane.refuse(call, why, part.bytes); });
    return;
  }
  std::size_t bytes = 0;
  write_part(split, index, request, [&](std::string_view piece) {
    link->write(piece);
    bytes += piece.size();
  });
  lane.stats().bytes_sent.add(bytes);
  lane.stats().fragments.add(1);
  link->commit(call);
  note_load(*link, split.parts_[index].shard);
}

/// Frees the memory that a request with very many keys has needed.
void RedisSplits::trim() {
  if (places_.capacity() > fanout::kPlacesKeptMax) {
    places_ = std::vector<std::uint32_t>();
  }
}

void RedisSplits::release(RedisSplit& split) {
  // The parts own nothing after this, so their destructors need not run.
  split.release_replies();
  const fanout::Room room = split.room_;
  split.~RedisSplit();
  fanout::release_room(loop_.blocks(), room, &split);
}

}  // namespace kvferry::pool
