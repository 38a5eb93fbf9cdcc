#include "ring/peer/peer_wire.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/memory_budget.h"
#include "core/protocol/dnode/gossip.h"
#include "tests/support/splitter.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/ring/peer/peer_rig.h"

namespace kvferry::ring::peer_wire_test {
namespace {

using Found = PeerWire::Found;
using Role = PeerWire::Role;
using dnode::FrameType;
using kvferry::test::Pieces;

constexpr std::string_view kRequest = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n";

struct PeerWireTest : testing::Test {
  /// What `messages` become on the wire.
  std::string write(PeerWire& wire, const std::vector<std::string>& messages, FrameType type) {
    base::ByteChain output;
    std::uint64_t id = 1;
    for (const std::string& message : messages) {
      wire.write({.id = id++, .type = type}, message, blocks, output);
    }
    return drain(output);
  }

  static std::string drain(base::ByteChain& chain) {
    std::string bytes;
    while (!chain.empty()) {
      bytes += chain.front();
      chain.consume(chain.front().size());
    }
    return bytes;
  }

  /// Reads `pieces` as a session or link does; at the end stands what was wrong.
  static std::vector<std::string> read(PeerWire wire, const Pieces& pieces) {
    std::vector<std::string> messages;
    std::string held;
    for (const std::string_view piece : pieces) {
      held += piece;
      for (std::string_view rest = held;;) {
        const PeerWire::Step step = wire.next(rest);
        if (step.found == Found::Bad) {
          messages.emplace_back(wire.problem());
          return messages;
        }
        if (step.found == Found::Message) {
          messages.emplace_back(std::to_string(wire.header().id) + " " + std::string(step.message));
        }
        rest.remove_prefix(step.taken_bytes);
        if (step.found == Found::More) {
          held = std::string(rest);
          break;
        }
      }
    }
    return messages;
  }

  PeerWire accepting() {
    requests.restart();
    return PeerWire({.role = Role::Accepts, .ring_key = key.get(), .buffer_bytes = 512}, requests);
  }

  base::MemoryBudget budget{0};
  base::BlockPool blocks{budget};
  std::shared_ptr<const dnode::RingKey> key = test::open_ring_key(kvferry::test::tests_folder());
  RedisRequestMeter requests;
  RedisReplyMeter replies;
};

TEST_F(PeerWireTest, CarriesMessagesPlainAndEncrypted) {
  const std::vector<std::string> sent = {std::string(kRequest),
                                         test::request_of(std::string(1000, 'x')), "PING\r\n"};
  const std::vector<std::string> said = {"1 " + sent[0], "2 " + sent[1], "3 " + sent[2]};
  for (const bool is_encrypted : {false, true}) {
    PeerWire wire({.role = Role::Dials, .ring_key = key.get(), .buffer_bytes = 512}, replies);
    ASSERT_TRUE(!is_encrypted || wire.start_encrypting().has_value());
    const std::string bytes = write(wire, sent, FrameType::Request);
    EXPECT_EQ(bytes.find("GET") == std::string::npos, is_encrypted);
    EXPECT_EQ(read(accepting(), {bytes}), said);
    EXPECT_EQ(read(accepting(), kvferry::test::cut_to_bytes(bytes)), said);
    // Each cut decrypts a key anew, so not all of them.
    for (std::size_t at = 1; at < bytes.size(); at += is_encrypted ? 17 : 1) {
      EXPECT_EQ(read(accepting(), kvferry::test::cut_in_two(bytes, at)), said) << at;
    }
  }
}

TEST_F(PeerWireTest, WritesChainsAsItWritesViews) {
  const std::string message = test::reply_of(std::string(100'000, 'x'));
  for (const bool is_encrypted : {false, true}) {
    PeerWire wire({.ring_key = key.get()}, replies);
    ASSERT_TRUE(!is_encrypted || wire.start_encrypting().has_value());
    write(wire, {"+OK\r\n"}, FrameType::Reply);  // Takes the key with it.
    base::ByteChain chain;
    base::ByteChain output;
    chain.append(blocks, message);
    wire.write({.id = 1, .type = FrameType::Reply}, chain, blocks, output);
    EXPECT_TRUE(chain.empty());
    EXPECT_EQ(drain(output), write(wire, {message}, FrameType::Reply));
  }
}

TEST_F(PeerWireTest, TrustsTheMessageMoreThanItsLength) {
  const std::string get(kRequest);
  const std::string last = "   $2014$ 9 3 0 1 1 *1 d *20\r\n" + get;
  for (const std::string_view length : {"0", "3", "20", "45", "999999"}) {
    const std::string bytes = "   $2014$ 8 3 0 1 1 *1 d *" + std::string(length) + "\r\n" + get;
    EXPECT_EQ(read(accepting(), {bytes + last}), (std::vector<std::string>{"8 " + get, "9 " + get}))
        << length;
  }
  // A second request in one frame is left out.
  EXPECT_EQ(read(accepting(), {"   $2014$ 8 3 0 1 1 *1 d *40\r\n" + get + get + last}),
            (std::vector<std::string>{"8 " + get, "9 " + get}));
}

TEST_F(PeerWireTest, SkipsFramesThatAreNotForIt) {
  const std::string get(kRequest);
  const std::string last = "   $2014$ 9 3 0 1 1 *1 d *20\r\n" + get;
  for (const int type : {0, 1, 2, 5, 6, 8, 13, 14, 99, 259}) {
    const std::string bytes =
        "   $2014$ 8 " + std::to_string(type) + " 0 1 1 *1 d *20\r\n" + get + last;
    EXPECT_EQ(read(accepting(), {bytes}), std::vector<std::string>{"9 " + get}) << type;
  }
  const std::string gossip = "   $2014$ 3 7 0 1 1 *1 a *";
  EXPECT_EQ(read(accepting(), {gossip + "3\r\na|b" + gossip + "0\r\n" + last}),
            (std::vector<std::string>{"3 a|b", "3 ", "9 " + get}));
  const std::string flood(dnode::kGossipPayloadBytesMax + 1, '|');
  EXPECT_EQ(read(accepting(), {gossip + std::to_string(flood.size()) + "\r\n" + flood + last}),
            std::vector<std::string>{"9 " + get});
}

TEST_F(PeerWireTest, SaysWhyAConnectionIsOutOfStep) {
  const std::string header = "   $2014$ 8 3 0 1 1 *1 d *20\r\n";
  const std::string sealed = "   $2014$ 8 3 1 1 1 *1 d *16\r\n0123456789abcdef";
  const std::string false_key =
      "   $2014$ 8 3 1 1 1 *128 " + std::string(128, 'k') + " *16\r\n0123456789abcdef";
  const auto problem = [&](const std::string& bytes) { return read(accepting(), {bytes}).back(); };
  EXPECT_EQ(problem(header + "hello\r\n" + header + "$"),
            "a payload is not a message of the store's protocol");
  EXPECT_EQ(problem(header + header), "a payload is not a message of the store's protocol");
  EXPECT_EQ(problem(sealed), "an encrypted frame came without a key");
  EXPECT_EQ(problem(false_key),
            "cannot decrypt the peer's session key; all nodes need the same pem_key_file");
  EXPECT_EQ(problem("   $2014$ 8 3 2 1 1 *1 d *20\r\n"), "its flags are not supported");
  EXPECT_EQ(read(PeerWire({.role = Role::Accepts}, requests), {false_key}).back(),
            "the peer encrypts its frames, but this node has no key; check pem_key_file");

  PeerWire wire({.ring_key = key.get(), .buffer_bytes = 4096}, replies);
  ASSERT_TRUE(wire.start_encrypting().has_value());
  const std::string bytes =
      write(wire, {test::request_of(std::string(3000, 'x'))}, FrameType::Request);
  EXPECT_EQ(problem(bytes),
            "cannot decrypt a payload; check that all nodes have the same mbuf_size");
  PeerWire other({.ring_key = key.get(), .buffer_bytes = 512}, replies);
  ASSERT_TRUE(other.start_encrypting().has_value());
  EXPECT_EQ(problem(write(other, {std::string(kRequest) + "x"}, FrameType::Request)),
            "an encrypted payload is not one message of the store's protocol");
}

TEST_F(PeerWireTest, TakesAnotherKeyButNotForEver) {
  std::string bytes;
  std::vector<std::string> said;
  for (std::uint32_t count = 0; count <= kPeerKeysMax; ++count) {
    PeerWire wire({.ring_key = key.get(), .buffer_bytes = 512}, replies);
    ASSERT_TRUE(wire.start_encrypting().has_value());
    bytes += write(wire, {std::string(kRequest)}, FrameType::Request);
    said.push_back("1 " + std::string(kRequest));
  }
  said.back() = "the peer changes its session key too often";
  EXPECT_EQ(read(accepting(), {bytes}), said);
}

}  // namespace
}  // namespace kvferry::ring::peer_wire_test
