#include "core/net/tls_filter.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <sys/socket.h>
#include <utility>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "core/base/check.h"
#include "core/net/socket.h"

namespace kvferry::net {
namespace {

/// A read has room for a whole record, so that it leaves no part of one inside OpenSSL.
constexpr std::size_t kRecordBytesMax = SSL3_RT_MAX_PLAIN_LENGTH;
/// Limits the TLS layer's own messages (alerts, key updates) that pile up for a peer that does not
/// read. No step of a handshake sends this much.
constexpr std::size_t kWireBytesMax = std::size_t{256} * 1024;
/// At most this many bytes of a certificate's name are read.
constexpr std::size_t kNameBytesMax = 256;

TlsFilter& filter_of(BIO* bio) {
  return *static_cast<TlsFilter*>(BIO_get_data(bio));
}

int read_bio(BIO* bio, char* to, std::size_t size, std::size_t* taken) {
  BIO_clear_retry_flags(bio);
  *taken = filter_of(bio).take_received(to, size);
  if (*taken != 0) {
    return 1;
  }
  BIO_set_retry_read(bio);
  return -1;
}

int write_bio(BIO* bio, const char* from, std::size_t size, std::size_t* taken) {
  BIO_clear_retry_flags(bio);
  filter_of(bio).put_wire({from, size});
  *taken = size;
  return 1;
}

long control_bio(BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

/// Creates the BIO through which OpenSSL reads from and writes to the filter's buffers.
BIO_METHOD* make_bio_method() {
  BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kvferry");
  KVF_CHECK(method != nullptr);
  BIO_meth_set_read_ex(method, &read_bio);
  BIO_meth_set_write_ex(method, &write_bio);
  BIO_meth_set_ctrl(method, &control_bio);
  return method;
}

TlsFailureKind kind_of(int reason) {
  if (reason > SSL_AD_REASON_OFFSET) {
    return TlsFailureKind::Alert;
  }
  switch (reason) {
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return TlsFailureKind::Verify;
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_VERSION_TOO_HIGH:
    case SSL_R_UNKNOWN_PROTOCOL:
    case SSL_R_NO_PROTOCOLS_AVAILABLE:
    case SSL_R_NO_SHARED_CIPHER:
      return TlsFailureKind::Version;
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
    case SSL_R_RECORD_TOO_SMALL:
      return TlsFailureKind::NotTls;
    default:
      return TlsFailureKind::Protocol;
  }
}

}  // namespace

TlsFilter::TlsFilter(Stream& stream, TlsContextPtr context, ssl_st* session, std::string_view host)
    : stream_(stream),
      context_(std::move(context)),
      session_(session),
      host_(host),
      timer_(Timer::Callback::to<&TlsFilter::on_timeout>(this)),
      turn_task_(Task::Callback::to<&TlsFilter::on_turn>(this)),
      phase_(context_->role() == TlsRole::Server ? Phase::Handshake : Phase::Waiting) {
  static BIO_METHOD* const kMethod = make_bio_method();
  BIO* const bio = BIO_new(kMethod);
  KVF_CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(session_, bio, bio);
  if (phase_ == Phase::Handshake) {
    Loop& loop = *stream_.loop_;
    loop.timers().arm(timer_, loop.now() + context_->options().handshake_timeout);
  }
}

TlsFilter::~TlsFilter() {
  SSL_free(session_);
}

bool TlsFilter::take_over(Stream& stream, TlsContextPtr context, std::string_view bytes) {
  KVF_CHECK(context->role() == TlsRole::Server && stream.output_bytes() == 0);
  if (!stream.start_tls(std::move(context))) {
    return false;
  }
  stream.tls_->on_data(bytes);
  return true;
}

std::size_t TlsFilter::take_received(char* to, std::size_t size_max) noexcept {
  const std::size_t size = std::min(size_max, incoming_.size());
  if (size != 0) {  // An empty view may be null, which memcpy() forbids.
    std::memcpy(to, incoming_.data(), size);
    incoming_.remove_prefix(size);
  }
  return size;
}

void TlsFilter::put_wire(std::string_view bytes) noexcept {
  wire_.append_output(*stream_.blocks_, bytes);
  stream_.mark_dirty();
}

/// Whether the handler may still receive events.
bool TlsFilter::is_open() const noexcept {
  return stream_.phase_ == Stream::Phase::Open;
}

// ---- input

void TlsFilter::on_connected() {
  phase_ = Phase::Handshake;
  shake();
}

void TlsFilter::on_data(std::string_view bytes) {
  has_input_ = true;
  if (!held_.empty()) {
    held_.append(*stream_.blocks_, bytes);
    if (phase_ == Phase::Handshake && held_.size() > kTlsHandshakeBytesMax) {
      fail(TlsFailure{.kind = TlsFailureKind::Protocol,
                      .reason = "the peer sent too much data during the handshake"},
           EPROTO);
    }
    return;
  }
  incoming_ = bytes;
  advance();
  if (!incoming_.empty() && is_open() && phase_ < Phase::Ended) {
    held_.append(*stream_.blocks_, incoming_);
  }
  incoming_ = {};
}

void TlsFilter::deliver_held() {
  while (!held_.empty() && is_open() && !stream_.is_paused_ && !turn_task_.is_queued()) {
    const std::size_t offered = held_.front().size();
    incoming_ = held_.front();
    advance();
    const std::size_t left = phase_ < Phase::Ended ? incoming_.size() : 0;
    incoming_ = {};
    held_.consume(offered - left);
    if (left == offered) {
      break;  // Nothing was consumed, so the rest waits for a later iteration.
    }
  }
  if (owes_end_ && held_.empty() && is_open() && !stream_.is_paused_) {
    owes_end_ = false;
    end_input();
  }
}

/// Consumes as much of incoming_ as possible now.
void TlsFilter::advance() {
  if (phase_ == Phase::Handshake && !shake()) {
    return;
  }
  if (phase_ == Phase::Open) {
    read_records();
  }
  if (wire_.size() > kWireBytesMax && is_open()) {
    fail(TlsFailure{.kind = TlsFailureKind::Protocol,
                    .reason = "the peer sends TLS control messages without reading the replies"},
         EPROTO);
  }
}

/// Runs the next step of the handshake. Returns true when the handshake is complete.
bool TlsFilter::shake() {
  Loop& loop = *stream_.loop_;
  const bool is_server = context_->role() == TlsRole::Server;
  if (is_server && !loop.may_shake()) {
    loop.defer(turn_task_);
    return false;
  }
  const std::size_t wire_before = wire_.size();
  ERR_clear_error();
  const int outcome = SSL_do_handshake(session_);
  if (is_server && wire_.size() != wire_before) {
    loop.note_shaken();  // Only a step that produced output counts against the limit per iteration.
  }
  if (outcome == 1) {
    on_shaken();
    return true;
  }
  if (SSL_get_error(session_, outcome) != SSL_ERROR_WANT_READ) {
    fail(classify_failure(), EPROTO);
  }
  return false;
}

void TlsFilter::on_turn() {
  // This iteration's flush runs the handshake step, or defers it again.
  stream_.mark_dirty();
}

void TlsFilter::on_shaken() {
  phase_ = Phase::Open;
  timer_.cancel();
  stream_.mark_dirty();  // Flush what was written during the handshake.
  if (TlsMonitor* const monitor = context_->monitor()) {
    monitor->on_tls_handshake(context_->role(), SSL_session_reused(session_) == 1);
  }
  note_peer();
  if (stream_.closes_after_output_) {
    stream_.phase_ = Stream::Phase::Draining;
  } else {
    inner_->on_connected();
  }
}

/// Records the client's name, so that callers can look it up by descriptor.
void TlsFilter::note_peer() {
  std::string name = context_->role() == TlsRole::Server ? peer_name() : std::string{};
  if (!name.empty()) {
    named_fd_ = stream_.fd_;
    stream_.loop_->note_tls_peer(named_fd_, std::move(name));
  }
}

void TlsFilter::forget_peer() noexcept {
  if (named_fd_ >= 0) {
    stream_.loop_->forget_tls_peer(std::exchange(named_fd_, -1));
  }
}

void TlsFilter::read_records() {
  std::array<char, kRecordBytesMax> bytes;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  while (phase_ == Phase::Open && is_open() && !stream_.is_paused_) {
    ERR_clear_error();
    const int size = SSL_read(session_, bytes.data(), static_cast<int>(bytes.size()));
    if (size > 0) {
      inner_->on_data({bytes.data(), static_cast<std::size_t>(size)});
      continue;
    }
    const int error = SSL_get_error(session_, size);
    if (error == SSL_ERROR_ZERO_RETURN) {
      end_input();
    } else if (error != SSL_ERROR_WANT_READ) {
      fail(classify_failure(), EPROTO);
    }
    return;
  }
}

void TlsFilter::on_end() {
  if (!held_.empty()) {
    owes_end_ = true;
    stream_.mark_dirty();
  } else {
    end_input();
  }
}

/// Handles the peer's close_notify or EOF. Requests and replies carry their own lengths, so an EOF
/// without close_notify cannot make a truncated one look complete.
void TlsFilter::end_input() {
  if (phase_ < Phase::Open) {
    fail(TlsFailure{.kind = TlsFailureKind::Closed,
                    .reason = "the peer closed the connection during the handshake"},
         ECONNRESET);
  } else if (phase_ == Phase::Open) {
    phase_ = Phase::Ended;
    inner_->on_end();
  }
}

// ---- output

void TlsFilter::encrypt() {
  base::ByteChain& output = stream_.output_;
  if (phase_ == Phase::Open || phase_ == Phase::Ended) {
    std::size_t room = kTlsFlushBytes;
    while (!output.empty() && room != 0) {
      const std::string_view part = output.front().substr(0, std::min(room, kRecordBytesMax));
      ERR_clear_error();
      const int taken = SSL_write(session_, part.data(), static_cast<int>(part.size()));
      if (taken <= 0) {
        fail(classify_failure(), EPROTO);
        return;
      }
      stream_.release_sent(output, static_cast<std::size_t>(taken));
      room -= static_cast<std::size_t>(taken);
    }
    if (stream_.phase_ == Stream::Phase::Draining && output.empty() &&
        !std::exchange(is_shut_, true)) {
      SSL_shutdown(session_);
    }
  }
  stream_.sending_.splice(*stream_.blocks_, wire_);
}

void TlsFilter::on_drained() {
  inner_->on_drained();
}

// ---- closing

void TlsFilter::on_timeout() {
  fail(TlsFailure{.kind = TlsFailureKind::Timeout,
                  .reason = "no handshake within " +
                            std::to_string(context_->options().handshake_timeout.count()) + " ms"},
       ETIMEDOUT);
}

void TlsFilter::on_closed(int error) {
  if (phase_ == Phase::Handshake && has_input_) {
    report(TlsFailure{.kind = TlsFailureKind::Closed,
                      .reason = std::string("the connection was lost during the handshake: ") +
                                std::strerror(error)});
  }
  phase_ = Phase::Failed;
  timer_.cancel();
  turn_task_.cancel();
  forget_peer();
  inner_->on_closed(error);
}

TlsFailure TlsFilter::classify_failure() const {
  const unsigned long code = ERR_peek_last_error();
  const int reason = ERR_GET_REASON(code);
  TlsFailure failure;
  failure.kind = kind_of(reason);
  const char* const text = ERR_reason_error_string(code);
  failure.reason = text == nullptr ? "unknown failure" : text;
  if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
    failure.reason +=
        std::string(": ") + X509_verify_cert_error_string(SSL_get_verify_result(session_));
  }
  return failure;
}

void TlsFilter::fail(TlsFailure failure, int error) {
  has_plain_peer_ = phase_ == Phase::Handshake && failure.kind == TlsFailureKind::NotTls;
  // A client that disconnects without sending data, as health checks do, is not a failure.
  if (has_input_ || context_->role() == TlsRole::Client ||
      failure.kind == TlsFailureKind::Timeout) {
    report(std::move(failure));
  }
  phase_ = Phase::Failed;  // So that on_closed() does not report it again.
  if (stream_.kept_ == nullptr) {
    stream_.output_.clear();  // With keep_sent(), the owner may take the output back, so it stays.
  }
  if (has_sent_all()) {
    send_last_words();
    stream_.loop_->finish_draining(stream_, error);
  } else {
    stream_.loop_->fail_stream(stream_, error);
  }
}

void TlsFilter::report(TlsFailure failure) {
  TlsMonitor* const monitor = context_->monitor();
  if (monitor == nullptr) {
    return;
  }
  const Address peer = stream_.fd_ >= 0 ? peer_address(stream_.fd_) : Address{};
  // The socket may already be disconnected.
  failure.peer = peer.is_set() ? peer.to_string() : host_;
  monitor->on_tls_failure(context_->role(), context_->label(), failure);
}

/// Whether the kernel has taken all earlier encrypted output. A quiet send counts, because it was
/// attempted on submission. If it has failed after all, the peer merely misses the final alert too.
bool TlsFilter::has_sent_all() const noexcept {
  return stream_.sending_.empty() || stream_.is_quiet_;
}

void TlsFilter::send_last_words() noexcept {
  const std::string_view words = wire_.front();
  if (!words.empty() && stream_.fd_ >= 0) {
    // The result is ignored: after a failure the peer still sees the close, only without its
    // reason.
    static_cast<void>(::send(stream_.fd_, words.data(), words.size(), MSG_DONTWAIT | MSG_NOSIGNAL));
  }
  wire_.clear();
}

void TlsFilter::say_goodbye() noexcept {
  timer_.cancel();
  turn_task_.cancel();
  forget_peer();
  // Send close_notify only if no output was dropped, so that a truncated stream does not look
  // complete.
  const bool is_complete = stream_.output_.empty() && has_sent_all() && wire_.empty() && is_open();
  if ((phase_ == Phase::Open || phase_ == Phase::Ended) && is_complete && !is_shut_) {
    is_shut_ = true;
    ERR_clear_error();
    SSL_shutdown(session_);
    send_last_words();
  }
  phase_ = Phase::Failed;
}

std::string TlsFilter::peer_name() const {
  X509* const certificate = SSL_get0_peer_certificate(session_);
  if (certificate == nullptr) {
    return {};
  }
  std::array<char, kNameBytesMax> name{};
  const int size = X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                             name.data(), static_cast<int>(name.size()));
  return size <= 0 ? std::string{} : std::string(name.data(), static_cast<std::size_t>(size));
}

void TlsFilterDeleter::operator()(TlsFilter* filter) const noexcept {
  delete filter;  // NOLINT(cppcoreguidelines-owning-memory): it is that of a unique_ptr
}

bool Stream::start_tls(TlsContextPtr context, std::string_view host) {
  KVF_CHECK(tls_ == nullptr);
  ssl_st* const session = context->make_session(host);
  if (session == nullptr) {
    return false;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): tls_ owns it
  tls_.reset(new TlsFilter(*this, std::move(context), session, host));
  if (handler_ != nullptr) {
    tls_->set_inner(*handler_);
  }
  handler_ = tls_.get();
  return true;
}

std::string Stream::tls_peer_name() const {
  return tls_ == nullptr ? std::string{} : tls_->peer_name();
}

}  // namespace kvferry::net
