#include "core/takeover/messages.h"

#include <tuple>
#include <utility>

namespace kvferry::takeover {
namespace {

constexpr std::size_t kLengthBytes = 4;
constexpr std::size_t kNumberBytes = 8;
constexpr unsigned kBitsPerByte = 8;
static_assert(kFrameHeaderBytes == kLengthBytes + 1);

/// Returns references to the fields of `message`, in their order on the wire.
template <typename Body>
auto fields_of(Body& message) {
  using Type = std::remove_const_t<Body>;
  if constexpr (std::is_same_v<Type, Failure>) {
    return std::tie(message.reason);
  } else if constexpr (std::is_same_v<Type, Hello>) {
    return std::tie(message.oldest_version, message.newest_version);
  } else if constexpr (std::is_same_v<Type, Serving>) {
    return std::tie(message.pid);
  } else if constexpr (std::is_same_v<Type, Offer>) {
    return std::tie(message.version, message.listeners, message.snapshot_path,
                    message.is_exclusive);
  } else if constexpr (std::is_same_v<Type, Prepared>) {
    return std::tie(message.listeners);
  } else if constexpr (std::is_same_v<Type, Items>) {
    return std::tie(message.bytes);
  } else if constexpr (std::is_same_v<Type, Client>) {
    auto& state = message.state;
    return std::tie(state.listener, state.protocol, state.is_authenticated, state.input, state.id,
                    state.database, state.user, state.is_passthrough, state.password, state.name,
                    state.lib_name, state.lib_version, state.is_muted, state.consistency);
  } else if constexpr (std::is_same_v<Type, End>) {
    return std::tie(message.last_client_id, message.flush_at_ms);
  } else {
    static_assert(std::is_empty_v<Type>);
    return std::tie();
  }
}

class FieldWriter {
 public:
  void write(std::uint64_t number) { write_integer(number, kNumberBytes); }
  void write(bool flag) { write_integer(flag ? 1 : 0, 1); }
  void write(ClientProtocol protocol) { write_integer(static_cast<std::uint64_t>(protocol), 1); }
  void write(const std::string& text) {
    write_integer(text.size(), kLengthBytes);
    bytes_ += text;
  }
  void write(const std::vector<std::string>& texts) {
    write_integer(texts.size(), kLengthBytes);
    for (const std::string& text : texts) {
      write(text);
    }
  }
  void write_integer(std::uint64_t value, std::size_t size_bytes) {
    for (std::size_t i = 0; i < size_bytes; ++i) {
      bytes_.push_back(static_cast<char>(value >> (i * kBitsPerByte)));
    }
  }

  const std::string& bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

/// After the first field that is cut off or out of range, all fields read as zero or empty.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : rest_(bytes) {}

  void read(std::uint64_t& number) { number = read_integer(kNumberBytes); }
  void read(bool& flag) { flag = read_byte_up_to(1) == 1; }
  void read(ClientProtocol& protocol) {
    protocol = static_cast<ClientProtocol>(
        read_byte_up_to(static_cast<std::uint64_t>(ClientProtocol::Resp3)));
  }
  void read(std::string& text) { text = take(read_integer(kLengthBytes)); }
  void read(std::vector<std::string>& texts) {
    for (std::uint64_t left = read_integer(kLengthBytes); left > 0 && !has_failed_; --left) {
      read(texts.emplace_back());
    }
  }
  std::uint64_t read_integer(std::size_t size_bytes) {
    const std::string_view bytes = take(size_bytes);
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i) {
      value |= std::uint64_t{static_cast<unsigned char>(bytes[i])} << (i * kBitsPerByte);
    }
    return value;
  }

  bool has_read_all() const { return !has_failed_ && rest_.empty(); }

 private:
  std::uint64_t read_byte_up_to(std::uint64_t max) {
    const std::uint64_t value = read_integer(1);
    has_failed_ = has_failed_ || value > max;
    return has_failed_ ? 0 : value;
  }
  std::string_view take(std::uint64_t size_bytes) {
    has_failed_ = has_failed_ || size_bytes > rest_.size();
    const std::string_view taken = rest_.substr(0, has_failed_ ? 0 : size_bytes);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string_view rest_;
  bool has_failed_ = false;
};

/// Requires: `type` is an index of Message.
template <std::size_t Index = 0>
Message empty_message(std::size_t type) {
  if constexpr (Index + 1 < std::variant_size_v<Message>) {
    if (type != Index) {
      return empty_message<Index + 1>(type);
    }
  }
  return Message(std::in_place_index<Index>);
}

base::Error malformed(const std::string& what) {
  return {base::ErrorCode::InvalidInput, "malformed handover message: " + what};
}

}  // namespace

std::string encode(const Message& message) {
  FieldWriter payload;
  std::visit(
      [&](const auto& body) {
        std::apply([&](const auto&... field) { (payload.write(field), ...); }, fields_of(body));
      },
      message);
  FieldWriter header;
  header.write_integer(payload.bytes().size(), kLengthBytes);
  header.write_integer(message.index(), 1);
  return header.bytes() + payload.bytes();
}

base::Result<std::size_t> payload_bytes(std::string_view header) {
  const std::size_t size_bytes = FieldReader(header).read_integer(kLengthBytes);
  if (size_bytes > kPayloadBytesMax) {
    return malformed("it announces " + std::to_string(size_bytes) + " bytes");
  }
  return size_bytes;
}

base::Result<Message> decode(std::string_view frame) {
  FieldReader reader(frame);
  if (reader.read_integer(kLengthBytes) + kFrameHeaderBytes != frame.size()) {
    return malformed("its length does not match its header");
  }
  const std::size_t type = reader.read_integer(1);
  if (type >= std::variant_size_v<Message>) {
    return malformed("type " + std::to_string(type) + " is unknown");
  }
  Message message = empty_message(type);
  std::visit(
      [&](auto& body) {
        std::apply([&](auto&... field) { (reader.read(field), ...); }, fields_of(body));
      },
      message);
  if (!reader.has_read_all()) {
    return malformed("the fields do not fit type " + std::to_string(type));
  }
  return message;
}

}  // namespace kvferry::takeover
