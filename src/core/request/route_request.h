// RouteRequest: a request that a route can inspect, edit in place and send repeatedly.
//
// It starts as views of the client's bytes (borrow), and copies them when it must outlive them
// (keep) or is edited. What is sent has no flag q and no noreply, so that the
// backend always answers. quietness() finally decides whether the client sees that answer.
//
// A Redis request is held as a RouteCommand (redis()). The functions for lines, values, flags and
// tokens apply only to memcached requests, and find nothing in it.
//
// Source:   docs/reference/routelib.md, "Requests"; memcached protocol.txt.
// Units:    Tokens are numbered from 1, which is the command. The key is token 2, or 3 for gat(s).
// Lifetime: The views that it returns are valid until the next edit, keep() or reset().
// Errors:   An edit that returns an EditError changes nothing.
// Threads:  One worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/protocol/memcache/request.h"
#include "core/request/route_command.h"

namespace kvferry::request {

/// The maximum length of an edited line, including its line end. Clients may send longer lines.
inline constexpr std::size_t kEditedLineBytesMax = memcache::kLineBytesMax;
/// reset() frees a buffer that has grown beyond this, and reuses smaller ones.
inline constexpr std::size_t kRequestBytesKept = std::size_t{4} * 1024;

/// Requests up to this size are stored inline, which saves a cache miss for each request in flight.
inline constexpr std::size_t kRequestBytesNear = 192;

enum class EditError : std::uint8_t {
  None,
  NoSuchToken,
  TooLong,    // The line would be over kEditedLineBytesMax.
  Malformed,  // The line would be invalid, or would announce the wrong value length.
  NotMeta,    // Only meta requests have flags.
};

/// A flag of a meta request or reply as found on its line.
struct FlagToken {
  bool is_found = false;
  std::string_view text;  // The argument after the letter; may be empty.
};

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): `near_bytes_` is read as it was written
class RouteRequest final : public call::SharedRequest {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): the same
  RouteRequest() = default;
  RouteRequest(const RouteRequest&) = delete;
  RouteRequest& operator=(const RouteRequest&) = delete;

  /// These copy nothing, so the request's bytes must stay valid until keep() or reset().
  void borrow(const memcache::Request& request);
  void borrow(const RedisCommandOrBlock& ask);
  /// The bytes of `other` must stay valid in the same way.
  void borrow(const RouteRequest& other);
  /// Becomes a copy of `other`, which may be this request, and owns its bytes.
  void copy_from(const RouteRequest& other);
  /// Becomes an empty Redis command, and returns it.
  RouteCommand& begin_command();
  /// Parses `line`, which ends in "\r\n", and copies it and `value`, which is empty or includes its
  /// line end. Neither may be a view of this request. The announced length may differ from the
  /// value's; see is_consistent(). Returns false, and changes nothing, if the line is not a known
  /// request or is too long to be edited.
  bool assign(std::string_view line, std::string_view value);
  /// The same without a copy: the first `line_bytes` of `bytes` are the line, the rest is the
  /// value. They stay valid until keep() or reset().
  bool borrow_text(std::string_view bytes, std::size_t line_bytes);
  /// Copies the borrowed bytes.
  void keep();
  void reset();
  bool is_empty() const;
  /// Returns roughly how much memory this request's buffers take.
  std::size_t buffer_bytes() const {
    return own_bytes_.capacity() + wire_bytes_.capacity() +
           (command_ == nullptr ? 0 : command_->buffer_bytes());
  }

  /// Returns null for a memcached request.
  RouteCommand* redis() { return is_redis_ ? command_.get() : nullptr; }
  const RouteCommand* redis() const { return is_redis_ ? command_.get() : nullptr; }
  bool is_redis() const { return is_redis_; }

  /// Returns the request in its current form, with q and noreply intact.
  const memcache::Request& shown() const { return request_; }
  memcache::Command command() const;
  /// Returns the key as it is on the line, or the first key of a Redis command. It may be empty.
  std::string_view key() const;
  /// The line without its line end.
  std::string_view line_text() const;
  bool has_value() const;
  /// The value with its line end; empty when there is none.
  std::string_view value_with_end() const;
  /// 0 for mn and quit.
  std::size_t token_count() const;
  /// Empty when `number` is out of range.
  std::string_view token(std::size_t number) const;
  FlagToken find_flag(char letter) const;
  /// Returns all flags of a meta request as they appear on the line, without surrounding spaces.
  std::string_view flags_text() const;
  bool is_meta() const;
  /// Returns whether there is a line, and a complete value of the length that it announces.
  bool is_consistent() const;

  // Edits keep the order of tokens, and add new flags at the end.

  /// Replaces a token; an empty text removes it with its spaces.
  EditError set_token(std::size_t number, std::string_view text);
  /// These overwrite `count` bytes of the key with spaces, so that the line keeps its length.
  /// `count` must be below the key's length.
  EditError trim_key_left(std::size_t count);
  EditError trim_key_right(std::size_t count);
  /// Appends a flag, which must be absent.
  EditError add_flag(char letter, std::string_view text);
  /// Replaces the flag's whole token by `token`, letter included; empty removes it.
  EditError replace_flag_token(char letter, std::string_view token);
  /// Replaces flag `letter` with flag `new_letter` and its `text`. Returns NoSuchToken if it is
  /// absent.
  EditError replace_flag(char letter, char new_letter, std::string_view text);

  /// Returns the request as backends receive it, with its line and value contiguous and without q
  /// and noreply. The other functions still see those. It is valid until this request changes.
  memcache::Request wire();
  /// Returns which replies the client must not see, by the current flags and the original
  /// `noreply`.
  call::Quiet quietness() const;

 private:
  using Pieces = std::initializer_list<std::string_view>;

  /// Returns the token's offset in the line, or npos.
  std::size_t find_token(std::size_t number, std::string_view& token) const;
  /// Returns the part of a meta line after the key and, for ms, the length.
  std::string_view flags_tail() const;
  std::size_t find_flag_token(char letter, std::string_view& token) const;
  EditError replace_token(std::size_t at, std::size_t size, std::string_view letter,
                          std::string_view text);
  /// Replaces `removed` bytes of the line with `pieces`.
  EditError splice(std::size_t at, std::size_t removed, Pieces pieces);
  EditError replace_line(std::string_view line, const memcache::Request& head);
  /// Points the views at `bytes`, a copy of whose line was parsed as `head`.
  void show(const memcache::Request& head, std::string_view bytes);

  /// Where the bytes of request_ are stored.
  enum class Place : std::uint8_t { Borrowed, Near, Own };
  char* bytes();

  memcache::Request request_;
  Place place_ = Place::Borrowed;
  bool has_wire_ = false;  // wire_bytes_ is up to date.
  bool was_noreply_ = false;
  bool is_redis_ = false;
  std::array<char, kRequestBytesNear> near_bytes_;
  std::string own_bytes_;
  std::string wire_bytes_;
  memcache::Request wire_;                 // When has_wire_.
  std::unique_ptr<RouteCommand> command_;  // Used if is_redis_; kept for reuse.
};

}  // namespace kvferry::request
