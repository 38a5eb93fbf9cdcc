#include "pool/redis/tracking/invalidation_feed.h"

#include <array>
#include <utility>

#include "pool/redis/tracking/invalidation_reader.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::pool {

namespace {

constexpr std::size_t kFeedRefusalBytesMax = 120;
/// A larger input buffer is freed when it is empty.
constexpr std::size_t kFeedInputBytesKept = std::size_t{256} * 1024;

/// Returns whether `reply` is an error that another attempt would get too, unlike BUSY or LOADING.
bool is_lasting_error(std::string_view reply) {
  return backend::connection_refusal(reply) == backend::GreetingRefusal::None &&
         (reply.starts_with("-ERR") || reply.starts_with("-NOPERM") ||
          reply.starts_with("-NOPROTO"));
}

}  // namespace

InvalidationFeed::InvalidationFeed(Host& host, net::Loop& loop, Setup setup)
    : host_(host),
      loop_(loop),
      setup_(std::move(setup)),
      timer_(net::Timer::Callback::to<&InvalidationFeed::on_timer>(this)),
      backoff_(setup_.backoff_min, setup_.backoff_max) {
  loop_.timers().arm(timer_, loop_.now());
}

bool InvalidationFeed::try_keep(const Setup& setup) {
  const bool has_same_tls = (setup.tls == nullptr) == (setup_.tls == nullptr) &&
                            (setup.tls == nullptr || setup.tls->options() == setup_.tls->options());
  if (!has_same_tls || setup.address != setup_.address || setup.greeting != setup_.greeting) {
    return false;
  }
  setup_ = setup;
  backoff_.set_limits(setup_.backoff_min, setup_.backoff_max);
  return true;
}

void InvalidationFeed::connect() {
  state_ = State::Connecting;
  setup_replies_ = 0;
  if (!setup_.address.is_set()) {
    fail();
    return;
  }
  auto opened = loop_.connect(setup_.address, net::ConnectOptions{.keepalive = true}, *this);
  if (!opened || (setup_.tls != nullptr && !(*opened)->start_tls(setup_.tls, setup_.server.host))) {
    fail();
    return;
  }
  stream_ = std::move(opened).value();
  std::string bytes = setup_.greeting.bytes;
  const std::array<std::string_view, 4> words = {"CLIENT", "TRACKING", "ON", "BCAST"};
  resp::append_request(words, bytes);
  stream_->write(bytes);
  loop_.timers().arm(timer_, loop_.now() + setup_.connect_timeout);
}

void InvalidationFeed::on_data(std::string_view bytes) {
  silent_intervals_ = 0;
  input_.append(bytes);
  if (!take_frames() || input_.size() > kInvalidationBytesMax) {
    fail();
  } else if (input_.empty() && input_.capacity() > kFeedInputBytesKept) {
    std::string().swap(input_);
    std::vector<std::string_view>().swap(keys_);
  }
}

/// Handles the complete frames in input_. Returns false if the connection has to end.
bool InvalidationFeed::take_frames() {
  std::string_view rest = input_;
  while (read_bytes_ < rest.size()) {
    const backend::RespReader::Outcome parsed = reader_.next(rest.substr(read_bytes_));
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed()) {
      return false;
    }
    read_bytes_ += parsed.value().size_bytes;
    if (!parsed.value().is_last) {
      continue;
    }
    const std::string_view frame = rest.substr(0, std::exchange(read_bytes_, 0));
    rest.remove_prefix(frame.size());
    // Once the feed is up, all that is no push answers a PING.
    const bool is_good =
        frame.starts_with('>') ? take_push(frame) : is_up() || take_setup_reply(frame);
    if (!is_good) {
      return false;
    }
  }
  input_.erase(0, input_.size() - rest.size());
  return true;
}

bool InvalidationFeed::take_setup_reply(std::string_view reply) {
  const backend::Greeting& greeting = setup_.greeting;
  const std::uint8_t step = setup_replies_++;
  const bool is_last = step == greeting.step_count;
  if (!is_last && greeting.steps.at(step) != backend::Greeting::Step::Hello) {
    return backend::greeting_refusal(greeting.steps.at(step), reply) ==
           backend::GreetingRefusal::None;
  }
  if (!reply.starts_with(is_last ? '+' : '%')) {
    const std::string_view line = reply.substr(1, reply.find_first_of("\r\n", 1) - 1);
    refusal_ = is_lasting_error(reply) ? line.substr(0, kFeedRefusalBytesMax) : std::string_view();
    return false;
  }
  if (is_last) {
    state_ = State::Up;
    has_tried_ = true;
    refusal_.clear();
    loop_.timers().arm(timer_, loop_.now() + kInvalidationPingInterval);
    host_.on_feed_attempt(*this);
  }
  return true;
}

bool InvalidationFeed::take_push(std::string_view push) {
  const InvalidationKind kind = read_invalidation(push, keys_);
  if (kind == InvalidationKind::Keys) {
    host_.on_feed_keys(keys_);
  } else if (kind == InvalidationKind::Everything) {
    host_.on_feed_reset();
  }
  return kind != InvalidationKind::Malformed;
}

void InvalidationFeed::fail() {
  const bool was_up = std::exchange(state_, State::Down) == State::Up;
  has_tried_ = true;
  stream_.reset();
  reader_.restart();
  std::string().swap(input_);
  read_bytes_ = 0;
  silent_intervals_ = 0;
  const auto jitter = static_cast<std::uint64_t>(loop_.now().time_since_epoch().count());
  loop_.timers().arm(timer_, loop_.now() + backoff_.on_failure(jitter));
  if (was_up) {
    host_.on_feed_reset();
  } else {
    host_.on_feed_attempt(*this);
  }
}

void InvalidationFeed::on_timer() {
  if (state_ == State::Down) {
    connect();
    return;
  }
  if (state_ == State::Connecting || silent_intervals_ == kInvalidationSilentIntervalsMax) {
    fail();
    return;
  }
  backoff_.on_success();  // Not earlier, so that a connection that always fails at once backs off.
  if (++silent_intervals_ == 1) {
    stream_->write(resp::kPingRequest);
  }
  loop_.timers().arm(timer_, loop_.now() + kInvalidationPingInterval);
}

}  // namespace kvferry::pool
