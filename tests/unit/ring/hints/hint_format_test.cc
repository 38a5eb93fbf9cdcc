#include "ring/hints/hint_format.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/hints/hint_rig.h"

namespace kvferry::convergence::hint_format_test {
namespace {

using State = HintFile::State;

constexpr std::int64_t kFirstFixtureMs = 1'700'000'000'000;

std::vector<Record> records_of(const HintFile& file) {
  std::vector<Record> records;
  for (std::string_view rest = file.entries; !rest.empty();) {
    const HintView hint = first_hint(rest);
    records.push_back({std::string(hint.key), hint.version});
    rest.remove_prefix(hint.packed_bytes());
  }
  return records;
}

/// Returns the fixture's records that end at or before `offset`.
std::vector<Record> fixture_records_before(std::size_t offset) {
  std::vector<Record> records;
  std::size_t end = hint_file_header(hint_rig::kFixturePeer).size();
  for (const Record& record : hint_rig::fixture_records()) {
    end += kHintOverheadBytes + record.key.size();
    if (end <= offset) {
      records.push_back(record);
    }
  }
  return records;
}

TEST(HintFormat, ReadsTheFixtureOfFormatOne) {
  const std::string bytes = hint_rig::fixture_bytes();
  const HintFile file = parse_hint_file(bytes);
  ASSERT_EQ(file.state, State::Sound);
  EXPECT_EQ(file.peer, hint_rig::kFixturePeer);
  EXPECT_EQ(records_of(file), hint_rig::fixture_records());
  EXPECT_EQ(first_hint(file.entries).unix_ms, kFirstFixtureMs);
}

TEST(HintFormat, WritesTheFixtureOfFormatOne) {
  std::string entries;
  std::int64_t unix_ms = kFirstFixtureMs;
  for (const Record& record : hint_rig::fixture_records()) {
    pack_hint({record.key, record.version, unix_ms++}, entries);
  }
  seal_hints(entries);
  EXPECT_EQ(hint_file_header(hint_rig::kFixturePeer) + entries, hint_rig::fixture_bytes());
  EXPECT_EQ(hint_file_name(hint_rig::kFixturePeer, 1), hint_rig::kFixtureName);
}

TEST(HintFormat, KeepsTheEntriesBeforeAnyCut) {
  const std::string bytes = hint_rig::fixture_bytes();
  int sound_cuts = 0;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const HintFile file = parse_hint_file(std::string_view(bytes).substr(0, size));
    EXPECT_EQ(records_of(file), fixture_records_before(size)) << size;
    sound_cuts += file.state == State::Sound ? 1 : 0;
  }
  EXPECT_EQ(sound_cuts, 3);  // After the header, and after each entry but the last.
}

TEST(HintFormat, KeepsTheEntriesBeforeAnyFlippedBit) {
  const std::string sound = hint_rig::fixture_bytes();
  for (std::size_t bit = 0; bit < 8 * sound.size(); ++bit) {
    std::string bytes = sound;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    const HintFile file = parse_hint_file(bytes);
    EXPECT_NE(file.state, State::Sound) << bit;
    EXPECT_EQ(records_of(file), fixture_records_before(bit / 8)) << bit;
  }
}

TEST(HintFormat, ATailOfZerosIsDamage) {
  const std::string bytes = hint_rig::fixture_bytes() + std::string(100, '\0');
  const HintFile file = parse_hint_file(bytes);
  EXPECT_EQ(file.state, State::Damaged);
  EXPECT_EQ(file.sound_bytes, bytes.size() - 100);
}

TEST(HintFormat, RecognisesALaterFormatByItsPreambleAlone) {
  EXPECT_EQ(parse_hint_file({"KVFHINTS\2\0\0\0", 12}).state, State::LaterFormat);
}

TEST(HintFormat, AnyPeerGetsAPlainFileName) {
  EXPECT_EQ(hint_file_name("../a b/-1", 12), "___a_b__1.00000012.hints");
  for (const std::string& peer :
       {std::string(), std::string("\0\n\xff.", 4), std::string(999, 'a')}) {
    const std::string name = hint_file_name(peer, UINT64_MAX);
    EXPECT_LE(name.size(), 255U);
    EXPECT_EQ(hint_file_number(name), UINT64_MAX) << name;
  }
}

TEST(HintFormat, OtherFilesHaveNoNumber) {
  for (const char* name :
       {"", ".hints", "a.hints", ".1.hints", "a..hints", "a.1x.hints", "a.-1.hints", "a b.1.hints",
        "a.1.hints.bak", "a.99999999999999999999.hints"}) {
    EXPECT_EQ(hint_file_number(name), std::nullopt) << name;
  }
}

}  // namespace
}  // namespace kvferry::convergence::hint_format_test
