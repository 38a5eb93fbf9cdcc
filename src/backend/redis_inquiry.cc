#include "backend/redis_inquiry.h"

#include <utility>

namespace kvferry::backend {

RedisInquiry::RedisInquiry(net::Loop& loop, base::Millis timeout, Outcome outcome)
    : loop_(loop),
      timer_(net::Timer::Callback::to<&RedisInquiry::on_timeout>(this)),
      timeout_(timeout),
      outcome_(std::move(outcome)) {}

void RedisInquiry::start(const Place& place, std::string_view requests, std::size_t count) {
  greeting_ = redis_greeting(place.options.redis, resp::Version::Two, place.options.redis.db_base);
  requests_ = greeting_.bytes;
  requests_ += requests;
  count_ = count;
  loop_.timers().arm(timer_, loop_.now() + timeout_);
  auto opened = loop_.connect(place.address, net::ConnectOptions{}, *this);
  if (opened && (place.tls == nullptr || (*opened)->start_tls(place.tls, place.host))) {
    stream_ = std::move(opened).value();
  }
  // Without a socket the timer says that there was no answer.
}

void RedisInquiry::on_connected() {
  stream_->write(requests_);
}

void RedisInquiry::on_data(std::string_view bytes) {
  bytes_ += bytes;
  while (scanned_bytes_ < bytes_.size()) {
    const resp::ReplyScanner::Scan scan =
        scanner_.scan(std::string_view(bytes_).substr(scanned_bytes_));
    scanned_bytes_ += scan.taken_bytes;
    if (scan.state == resp::ReplyScanner::State::More) {
      break;
    }
    std::string reply = bytes_.substr(0, scanned_bytes_);
    bytes_.erase(0, scanned_bytes_);
    scanned_bytes_ = 0;
    const bool is_greeting = greeted_ < greeting_.step_count;
    if (scan.state == resp::ReplyScanner::State::Bad ||
        (is_greeting &&
         greeting_refusal(greeting_.steps.at(greeted_), reply) != GreetingRefusal::None)) {
      finish({});
      return;
    }
    if (is_greeting) {
      ++greeted_;
      continue;
    }
    replies_.push_back(std::move(reply));
    if (replies_.size() == count_) {
      finish(std::move(replies_));
      return;
    }
  }
  if (bytes_.size() > kRepliesBytesMax) {
    finish({});
  }
}

void RedisInquiry::finish(std::vector<std::string> replies) {
  timer_.cancel();
  stream_.reset();
  if (outcome_) {
    std::exchange(outcome_, nullptr)(std::move(replies));  // It may destroy this object.
  }
}

}  // namespace kvferry::backend
