#include "proxy/route/near_route.h"

#include "core/base/number_text.h"
#include "core/protocol/memcache/number.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/request/key_effect.h"

namespace kvferry::route {

using memcache::Command;
using memcache::MetaFlags;
using memcache::ReplyCode;
using memcache::Request;

namespace {

MetaFlags flags_of(const Request& request) {
  return request.command == Command::Mg ? memcache::parse_meta_flags(request) : MetaFlags{};
}

template <typename Number>
std::optional<Number> number_of(std::string_view text) {
  Number number{};
  return memcache::read_number(text, number) ? std::optional(number) : std::nullopt;
}

/// Reads the flags and the CAS value from "VALUE <key> <flags> <bytes> [<cas>]".
void read_classic_numbers(std::string_view line, NearItem& item) {
  memcache::TokenWalker words(line);
  words.next();
  words.next();
  item.client_flags = number_of<std::uint32_t>(words.next());
  words.next();
  item.cas = number_of<std::uint64_t>(words.next());
}

/// Returns the item in `reply`, or nothing if the reply is incomplete or meant for one client only.
std::optional<NearItem> item_of(const request::RouteReply& reply) {
  if (!reply.is_complete() || !reply.has_value() || reply.origin() != call::ReplyOrigin::Answerer) {
    return std::nullopt;
  }
  NearItem item{.value = reply.value()};
  if (!reply.is_meta()) {
    const std::string_view bytes = reply.bytes();
    read_classic_numbers(bytes.substr(0, bytes.find('\r')), item);
    return item.client_flags ? std::optional(item) : std::nullopt;
  }
  // Do not cache a stale item (X), a reply about a lease (W, Z), or one with a base64 key (b).
  for (const char letter : {'W', 'X', 'Z', 'b'}) {
    if (reply.find_flag(letter).is_found) {
      return std::nullopt;
    }
  }
  item.client_flags = number_of<std::uint32_t>(reply.find_flag('f').text);
  item.cas = number_of<std::uint64_t>(reply.find_flag('c').text);
  return item;
}

}  // namespace

void NearRoute::start(RouteRun& run) {
  const Request& request = run.request().shown();
  const MetaFlags flags = flags_of(request);
  switch (request::key_effect_of(request, flags)) {
    case request::KeyEffect::Reads:
      start_read(run, flags);
      return;
    case request::KeyEffect::Looks:
      break;
    case request::KeyEffect::Changes: {
      request::KeyBuffer buffer;
      copies_.forget(request::plain_key(request, buffer));
      break;
    }
  }
  forward(run);
}

void NearRoute::start_read(RouteRun& run, const MetaFlags& flags) {
  const Request& request = run.request().shown();
  if (!NearCopies::can_keep(request.key)) {
    forward(run);
    return;
  }
  const NearCopies::Found found = copies_.look_up(request.key, loop().now());
  if (found.is_on_flash &&
      copies_.flash()->wait(run.context().client_fd(), [this, &run] { start(run); })) {
    return;
  }
  if (found.item && compose(request, flags, *found.item)) {
    host().count(RouteEvent::Hit);
    const ReplyCode meta = flags.has('v') ? ReplyCode::MetaVa : ReplyCode::MetaHd;
    run.answer_text(reply_, request.command == Command::Mg ? meta : ReplyCode::Value);
    return;
  }
  host().count(RouteEvent::Miss);
  run.mark = found.token;
  run.begun = loop().now();
  run.context().require_primary();  // A replica's older value would stay in the cache.
  forward(run);
}

void NearRoute::forward(RouteRun& run) {
  run.enqueue(0);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

void NearRoute::on_wait_over(RouteRun& run) {
  take_reply(run);
  run.answer_with(0);
}

void NearRoute::take_reply(RouteRun& run) {
  const Request& request = run.request().shown();
  switch (request::key_effect_of(request)) {
    case request::KeyEffect::Looks:
      return;
    case request::KeyEffect::Changes: {
      request::KeyBuffer buffer;
      copies_.forget(request::plain_key(request, buffer));
      return;
    }
    case request::KeyEffect::Reads:
      break;
  }
  if (run.mark == NearCopies::kNoToken) {
    return;
  }
  const std::optional<NearItem> item = item_of(run.context().reply(0));
  if (item && item->value.size() <= copies_.value_bytes_max()) {
    copies_.fill(request.key, run.mark, *item, run.begun);
  } else {
    copies_.give_up(request.key, run.mark);
  }
}

/// Composes the answer in reply_. Returns false if the cached item lacks something that the request
/// asks for.
bool NearRoute::compose(const Request& request, const MetaFlags& flags, const NearItem& item) {
  const bool is_meta = request.command == Command::Mg;
  const bool wants_flags = !is_meta || flags.has('f');
  const bool wants_cas = is_meta ? flags.has('c') : request.command == Command::Gets;
  if ((wants_flags && !item.client_flags) || (wants_cas && !item.cas)) {
    return false;
  }
  if (reply_.capacity() > kNearBufferBytesKept) {
    std::string().swap(reply_);
  }
  reply_.clear();
  if (is_meta) {
    compose_meta(request, flags, item);
  } else {
    compose_classic(request, item);
  }
  return true;
}

void NearRoute::compose_classic(const Request& request, const NearItem& item) {
  reply_.append("VALUE ").append(request.key).append(" ");
  base::append_number(reply_, item.client_flags.value_or(0));
  reply_ += ' ';
  base::append_number(reply_, item.value.size());
  if (request.command == Command::Gets) {
    reply_ += ' ';
    base::append_number(reply_, item.cas.value_or(0));
  }
  reply_.append("\r\n").append(item.value).append("\r\nEND\r\n");
}

void NearRoute::compose_meta(const Request& request, const MetaFlags& flags, const NearItem& item) {
  reply_.append(flags.has('v') ? "VA " : "HD");
  if (flags.has('v')) {
    base::append_number(reply_, item.value.size());
  }
  for (const char letter : flags.letters()) {
    switch (letter) {
      case 'f':
        reply_ += " f";
        base::append_number(reply_, item.client_flags.value_or(0));
        break;
      case 's':
        reply_ += " s";
        base::append_number(reply_, item.value.size());
        break;
      case 'c':
        reply_ += " c";
        base::append_number(reply_, item.cas.value_or(0));
        break;
      case 'k':
        reply_.append(" k").append(request.key);
        break;
      case 'O':
        reply_.append(" ").append(flags.opaque);
        break;
      default:
        break;
    }
  }
  reply_ += "\r\n";
  if (flags.has('v')) {
    reply_.append(item.value).append("\r\n");
  }
}

}  // namespace kvferry::route
