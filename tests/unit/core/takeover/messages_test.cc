#include "core/takeover/messages.h"

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/tests_folder.h"

namespace kvferry::takeover::messages_test {
namespace {

ClientState sample_client() {
  return {.listener = "[::1]:6379",
          .protocol = ClientProtocol::Resp3,
          .is_authenticated = true,
          .input = "*1\r\n$4\r\nPI",
          .id = 17,
          .database = 5,
          .user = "ann",
          .is_passthrough = true,
          .password = "secret",
          .name = "web",
          .lib_name = "redis-py",
          .lib_version = "5.0",
          .is_muted = false,
          .consistency = "DC_QUORUM"};
}

std::vector<Message> one_of_each() {
  return {Failure{"no room"},
          Hello{1, 1},
          Upgrade{},
          Serving{4242},
          Offer{1, 3, "/var/lib/kvferry/items", true},
          Listener{},
          Prepared{{"127.0.0.1:11211", "/run/cache.sock"}},
          Items{std::string("\0\xff", 2)},
          Client{sample_client()},
          End{17, 1798302000000},
          Commit{}};
}

TEST(HandoverMessages, AreEncodedAsInTheFixtureOfVersionOne) {
  std::ostringstream fixture;
  fixture << std::ifstream(test::tests_folder() + "/data/takeover/version1.bin").rdbuf();
  std::string encoded;
  for (const Message& message : one_of_each()) {
    encoded += encode(message);
  }
  EXPECT_EQ(encoded, fixture.str());
  EXPECT_EQ(one_of_each().size(), std::variant_size_v<Message>);
}

TEST(HandoverMessages, DecodeToWhatWasEncoded) {
  for (const Message& message : one_of_each()) {
    EXPECT_EQ(encode(decode(encode(message)).value()), encode(message));
  }
  EXPECT_EQ(std::get<Client>(decode(encode(Client{sample_client()})).value()).state,
            sample_client());
}

TEST(HandoverMessages, AreRefusedWithAPayloadOfAnyOtherLength) {
  for (const Message& message : one_of_each()) {
    const std::string whole = encode(message);
    for (std::size_t size = 0; size <= whole.size() + 1; ++size) {
      std::string frame = whole;
      frame.resize(size);
      if (size >= kFrameHeaderBytes) {
        frame[0] = static_cast<char>(size - kFrameHeaderBytes);
      }
      EXPECT_EQ(decode(frame).has_value(), size == whole.size()) << message.index() << " " << size;
    }
  }
}

TEST(HandoverMessages, AreRefusedWithAValueOutOfRange) {
  std::string commit = encode(Commit{});
  commit.back() = static_cast<char>(std::variant_size_v<Message>);
  EXPECT_FALSE(decode(commit));
  std::string offer = encode(Offer{});
  offer.back() = 2;
  EXPECT_FALSE(decode(offer));
  EXPECT_TRUE(payload_bytes(std::string("\0\0\0\2\0", kFrameHeaderBytes)));
  EXPECT_FALSE(payload_bytes(std::string("\1\0\0\2\0", kFrameHeaderBytes)));
}

}  // namespace
}  // namespace kvferry::takeover::messages_test
