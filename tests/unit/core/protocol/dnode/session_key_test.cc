#include "core/protocol/dnode/session_key.h"

#include <string>

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "core/base/check.h"
#include "core/protocol/dnode/frame_parser.h"
#include "tests/support/temp_folder.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/core/protocol/dnode/recordings.h"
#include "tests/unit/core/protocol/dnode/ring_key_file.h"

namespace kvferry::dnode::session_key_test {
namespace {

using kvferry::test::TempFolder;

/// Writes `key`, which is freed; with a password when one is given.
std::string write_key(const TempFolder& folder, EVP_PKEY* key, const char* password = nullptr) {
  const std::string path = folder.file("made.pem");
  BIO* const file = BIO_new_file(path.c_str(), "w");
  KVF_CHECK(file != nullptr && key != nullptr);
  const EVP_CIPHER* const cipher = password == nullptr ? nullptr : EVP_aes_128_cbc();
  KVF_CHECK(PEM_write_bio_PKCS8PrivateKey(file, key, cipher, password, password == nullptr ? 0 : 4,
                                          nullptr, nullptr) == 1);
  KVF_CHECK(BIO_free(file) == 1);
  EVP_PKEY_free(key);
  return path;
}

TEST(RingKey, OpensTheKeysOfRecordedConnections) {
  const TempFolder folder;
  const auto key = RingKey::open(test::write_ring_key(folder, kvferry::test::tests_folder()));
  ASSERT_TRUE(key.has_value()) << key.error().text();
  EXPECT_EQ(key->bits(), kRingKeyBitsCompatible);
  std::size_t count = 0;
  for (const test::Recording& recording :
       test::read_recordings(kvferry::test::tests_folder() + "/data/dnode/frames.tsv", "sealed")) {
    FrameParser parser;
    ASSERT_EQ(parser.parse(recording.header_text).found, FrameParser::Found::Header);
    EXPECT_EQ(parser.header().has_key(), recording.data == "*");
    if (parser.header().has_key()) {
      EXPECT_EQ(key->decrypt(parser.header().data), recording.session_key) << recording.scenario;
      ++count;
    }
  }
  EXPECT_EQ(count, 10U);
}

TEST(RingKey, OpensWhatItHasClosedAndNothingElse) {
  const TempFolder folder;
  const auto key = RingKey::open(test::write_ring_key(folder, kvferry::test::tests_folder()));
  ASSERT_TRUE(key.has_value());
  const auto session_key = make_session_key();
  ASSERT_TRUE(session_key.has_value());
  const auto data = key->encrypt(*session_key);
  ASSERT_TRUE(data.has_value());
  EXPECT_EQ(data->size(), 128U);
  EXPECT_EQ(key->decrypt(*data), *session_key);
  EXPECT_NE(*key->encrypt(*session_key), *data);
  EXPECT_NE(*make_session_key(), *session_key);

  std::string damaged = *data;
  damaged[64] = static_cast<char>(damaged[64] ^ 1);
  EXPECT_EQ(key->decrypt(damaged), std::nullopt);
  // The first byte may be zero, and the rest is then the same number.
  EXPECT_EQ(key->decrypt(data->substr(0, data->size() - 1)), std::nullopt);
  EXPECT_EQ(key->decrypt("d"), std::nullopt);
  EXPECT_EQ(key->decrypt(std::string(128, '\xFF')), std::nullopt);
}

TEST(RingKey, TakesLongerKeysOfRsaToo) {
  const TempFolder folder;
  const auto key = RingKey::open(write_key(folder, EVP_RSA_gen(2048)));
  ASSERT_TRUE(key.has_value()) << key.error().text();
  EXPECT_EQ(key->bits(), 2048U);
  const auto data = key->encrypt({});
  ASSERT_TRUE(data.has_value());
  EXPECT_EQ(data->size(), 256U);
  EXPECT_EQ(key->decrypt(*data), SessionKey{});
}

TEST(RingKey, SaysWhyAFileIsNoGood) {
  const TempFolder folder;
  const auto reason = [](const std::string& path) {
    const auto key = RingKey::open(path);
    return key.has_value() ? "none" : key.error().text();
  };
  EXPECT_EQ(reason(folder.file("none")),
            "cannot read '" + folder.file("none") + "': No such file or directory");
  folder.write("text", "no key");
  EXPECT_NE(reason(folder.file("text")).find("must be in PEM form"), std::string::npos);
  const std::string curve = write_key(folder, EVP_EC_gen("P-256"));
  EXPECT_EQ(reason(curve), "the key in '" + curve + "' is not an RSA key");
  EXPECT_NE(reason(write_key(folder, EVP_EC_gen("P-256"), "word")).find("without a password"),
            std::string::npos);
  const std::string weak = write_key(folder, EVP_RSA_gen(768));
  EXPECT_EQ(reason(weak), "the key in '" + weak + "' has 768 bits; it must have 1024 to 4096");
}

}  // namespace
}  // namespace kvferry::dnode::session_key_test
