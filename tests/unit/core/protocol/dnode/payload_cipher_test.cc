#include "core/protocol/dnode/payload_cipher.h"

#include <string>
#include <string_view>

#include <gtest/gtest.h>
#include <openssl/evp.h>

#include "core/protocol/dnode/frame_parser.h"
#include "tests/support/splitter.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/core/protocol/dnode/recordings.h"

namespace kvferry::dnode::payload_cipher_test {
namespace {

std::string hex_of(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string digits;
  for (const char byte : bytes) {
    const auto number = static_cast<std::uint8_t>(byte);
    digits += {kDigits[number >> 4], kDigits[number & 15]};
  }
  return digits;
}

std::string sha256(std::string_view bytes) {
  std::string digest(32, '\0');
  EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<std::uint8_t*>(digest.data()), nullptr,
             EVP_sha256(), nullptr);
  return hex_of(digest);
}

SessionKey sample_key() {
  SessionKey key{};
  for (std::size_t at = 0; at < key.size(); ++at) {
    key[at] = static_cast<std::uint8_t>(0x40 + 7 * at);
  }
  return key;
}

std::string encrypt(PayloadCipher& cipher, std::string_view plain) {
  std::string encrypted;
  cipher.encrypt(plain, true, encrypted);
  return encrypted;
}

/// "bad" when it was not encrypted like this.
std::string decrypt(PayloadCipher& cipher, std::string_view encrypted) {
  std::string plain;
  return cipher.decrypt(encrypted, true, plain) ? plain : "bad";
}

TEST(PayloadCipher, EncryptsAsTheOriginalDoes) {
  struct Case {
    std::string_view plain;
    std::string_view encrypted;
  };
  const Case cases[] = {
      {"", "0ef41f5c1c671396e2d2911c08ea0047"},
      {"+OK\r\n", "2af6d037ecb4dd33ea520f81d608bdad"},
      {"$-1\r\n", "e58e20ee34609364019dccfd15619768"},
      {"$7\r\neternal\r\n", "1d7a24d26e575b2984c563a1ac69db55"},
      {"xxxxxxxxxxxxxxxx", "349ffec8e4785be0ee1347b536e56a4e9c34f2a473138571bad6a26ffc653988"},
      {"*2\r\n$3\r\nGET\r\n$9\r\ncity:rome\r\n",
       "6e9435a1094f6db4197acf5863ec1daca15264f14976234d35d0f9956d32cd7d"},
      {"*3\r\n$3\r\nSET\r\n$9\r\ncity:rome\r\n$7\r\neternal\r\n",
       "73267ef1a260c0c8ea1a3b6c9475e87253d161d979ebc921b06729371accd427"
       "bfb6a9df90f15f6a21a6a6cac5045ead"},
      {"dc-a$r1$100,1700000000,4,10.0.0.7",
       "56c3a9a64f6d62612c26a01e4657ea3dfe628045fe8a4a63a4df5f9fd94c81ba"
       "0fc7a01734259a27f55432d20e797bf0"},
  };
  PayloadCipher cipher(sample_key(), kBufferBytesDefault);
  for (const Case& one : cases) {
    const std::string encrypted = encrypt(cipher, one.plain);
    EXPECT_EQ(hex_of(encrypted), one.encrypted) << one.plain;
    EXPECT_EQ(decrypt(cipher, encrypted), one.plain);
  }
}

TEST(PayloadCipher, CutsChunksWhereTheOriginalDoes) {
  struct Case {
    std::size_t buffer_bytes;
    std::uint64_t plain_bytes;
    std::uint64_t encrypted_bytes;
  };
  const Case cases[] = {
      {16384, 0, 16},        {16384, 5, 16},           {16384, 108, 112},     {16384, 16010, 16016},
      {16384, 16310, 16320}, {16384, 16320, 16336},    {16384, 16330, 16352}, {16384, 20010, 20032},
      {16384, 40010, 40048}, {16384, 100011, 100112},  {4096, 12010, 12048},  {512, 448, 464},
      {512, 449, 480},       {512000, 511936, 511952},
  };
  for (const Case& one : cases) {
    PayloadCipher cipher(sample_key(), one.buffer_bytes);
    EXPECT_EQ(cipher.encrypted_bytes(one.plain_bytes), one.encrypted_bytes) << one.plain_bytes;
    const std::string plain(one.plain_bytes, 'x');
    EXPECT_EQ(encrypt(cipher, plain).size(), one.encrypted_bytes) << one.plain_bytes;
  }
}

TEST(PayloadCipher, ReadsBackWhatLiesAroundTheEndsOfChunks) {
  for (const std::size_t buffer_bytes : {std::size_t{512}, std::size_t{4096}, std::size_t{16384}}) {
    PayloadCipher cipher(sample_key(), buffer_bytes);
    const std::size_t chunk = buffer_bytes - 64;
    for (std::size_t plain_bytes = 0; plain_bytes <= 3 * chunk + 1;
         plain_bytes += plain_bytes % chunk == 1 ? chunk - 2 : 1) {
      const std::string plain = test::generated_bytes(plain_bytes, plain_bytes);
      EXPECT_EQ(decrypt(cipher, encrypt(cipher, plain)), plain) << plain_bytes;
    }
  }
}

TEST(PayloadCipher, TakesPayloadsInPieces) {
  PayloadCipher cipher(sample_key(), kBufferBytesMin);
  const std::string plain = test::generated_bytes(1, 1000);
  const std::string encrypted = encrypt(cipher, plain);
  const auto in_pieces = [&](const kvferry::test::Pieces& pieces, bool is_encrypting) {
    std::string output;
    for (const std::string_view piece : pieces) {
      if (is_encrypting) {
        cipher.encrypt(piece, false, output);
      } else {
        EXPECT_TRUE(cipher.decrypt(piece, false, output));
      }
    }
    if (is_encrypting) {
      cipher.encrypt({}, true, output);
    } else {
      EXPECT_TRUE(cipher.decrypt({}, true, output));
    }
    return output;
  };
  for (const kvferry::test::Pieces& pieces : kvferry::test::all_cuts(plain)) {
    EXPECT_EQ(in_pieces(pieces, true), encrypted) << pieces.front().size();
  }
  for (const kvferry::test::Pieces& pieces : kvferry::test::all_cuts(encrypted)) {
    EXPECT_EQ(in_pieces(pieces, false), plain) << pieces.front().size();
  }
}

TEST(PayloadCipher, RefusesWhatWasNotEncryptedLikeThis) {
  PayloadCipher cipher(sample_key(), kBufferBytesDefault);
  EXPECT_EQ(decrypt(cipher, ""), "bad");
  EXPECT_EQ(decrypt(cipher, "fifteen bytes.."), "bad");
  EXPECT_EQ(decrypt(cipher, std::string(16, '\0')), "bad");
  // Chunks of a node with larger buffers.
  PayloadCipher other(sample_key(), kBufferBytesMin);
  EXPECT_EQ(decrypt(other, encrypt(cipher, std::string(1000, 'x'))), "bad");
}

TEST(PayloadCipher, MakesTheBytesOfAllRecordedFrames) {
  std::size_t count = 0;
  for (const test::Recording& recording :
       test::read_recordings(kvferry::test::tests_folder() + "/data/dnode/frames.tsv", "sealed")) {
    SCOPED_TRACE(recording.scenario + ": " + std::to_string(recording.header.id));
    PayloadCipher cipher(recording.session_key, recording.buffer_bytes);
    const std::string encrypted = encrypt(cipher, recording.payload);
    EXPECT_EQ(cipher.encrypted_bytes(recording.payload.size()), recording.header.payload_bytes);
    EXPECT_EQ(sha256(recording.header_text + encrypted), recording.digest);
    EXPECT_EQ(decrypt(cipher, encrypted), recording.payload);

    // The whole frame, one byte at a time.
    FrameParser parser;
    std::string plain;
    const std::string bytes = recording.header_text + encrypted;
    for (const std::string_view piece : kvferry::test::cut_to_bytes(bytes)) {
      const FrameParser::Step step = parser.parse(piece);
      ASSERT_EQ(step.taken_bytes, 1U);
      if (step.found == FrameParser::Found::Payload) {
        ASSERT_TRUE(cipher.decrypt(step.payload, parser.is_between(), plain));
      }
    }
    EXPECT_EQ(plain, recording.payload);
    ++count;
  }
  EXPECT_GT(count, 100U);
}

}  // namespace
}  // namespace kvferry::dnode::payload_cipher_test
