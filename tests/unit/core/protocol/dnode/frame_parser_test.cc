#include "core/protocol/dnode/frame_parser.h"

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/splitter.h"
#include "tests/support/tests_folder.h"
#include "tests/unit/core/protocol/dnode/recordings.h"

namespace kvferry::dnode::frame_parser_test {
namespace {

using Found = FrameParser::Found;
using kvferry::test::all_cuts;
using kvferry::test::Pieces;
using test::Recording;
using std::string_view_literals::operator""sv;

constexpr std::string_view kGet = "*2\r\n$3\r\nGET\r\n$9\r\ncity:rome\r\n";

const std::string kRecordings = kvferry::test::tests_folder() + "/data/dnode/frames.tsv";

/// What a stream of frames said, in a form that can be compared.
std::string describe(const FrameHeader& header) {
  return "id " + std::to_string(header.id) + " type " +
         std::to_string(static_cast<int>(header.type)) + (header.is_encrypted ? " sealed" : "") +
         (header.is_same_dc ? " near" : " far") + " v" + std::to_string(header.version) + " " +
         std::string(header.data) + " " + std::to_string(header.payload_bytes) + ": ";
}

/// Reads `pieces`, counting payloads by their announced lengths.
std::vector<std::string> read(const Pieces& pieces) {
  std::vector<std::string> frames;
  FrameParser parser;
  for (std::string_view piece : pieces) {
    while (!piece.empty()) {
      const FrameParser::Step step = parser.parse(piece);
      piece.remove_prefix(step.taken_bytes);
      if (step.found == Found::Bad) {
        frames.emplace_back(text_of(parser.error()));
        return frames;
      }
      if (step.found == Found::Header) {
        frames.push_back(describe(parser.header()));
      } else if (step.found == Found::Payload) {
        frames.back() += step.payload;
      }
      if (step.found != Found::More && parser.is_between()) {
        frames.back() += ".";
      }
    }
  }
  return frames;
}

void expect_frames(std::string_view stream, const std::vector<std::string>& frames) {
  for (const Pieces& pieces : all_cuts(stream)) {
    EXPECT_EQ(read(pieces), frames) << "cut after " << pieces.front().size();
  }
}

std::string frame(std::string_view header, std::string_view payload = kGet) {
  return std::string(header) + std::string(payload);
}

TEST(FrameParser, ReadsTheExamplesOfAllKinds) {
  const std::string get(kGet);
  expect_frames(frame("   $2014$ 17 3 0 1 1 *1 d *28\r\n") + "   $2014$ 0 7 0 1 0 *1 a *0\r\n" +
                    frame("   $2014$ 18446744073709551615 5 0 1 0 *1 d *28\r\n"),
                {"id 17 type 3 near v1 d 28: " + get + ".", "id 0 type 7 far v1 a 0: .",
                 "id 18446744073709551615 type 5 far v1 d 28: " + get + "."});
}

TEST(FrameParser, ReadsInOneGoWhatItReadsByteByByte) {
  const std::string_view header = "   $2014$ 17 3 0 1 1 *1 d *28\r\n";
  for (std::size_t at = 0; at < header.size(); ++at) {
    for (const char byte : "019*$\r\n a"sv) {
      std::string bytes = frame(header) + frame(header);
      bytes[at] = byte;
      ASSERT_EQ(read({bytes}), read(kvferry::test::cut_to_bytes(bytes))) << bytes;
    }
  }
}

TEST(FrameParser, TakesOddHeadersAsTheOriginalDoes) {
  const std::string rest = " d 28: " + std::string(kGet) + ".";
  struct Case {
    std::string_view header;
    std::string said;
  };
  const Case cases[] = {
      {"$2014$ 17 3 0 1 1 *1 d *28\r\n", "id 17 type 3 near v1" + rest},
      {"                    $2014$ 17 3 0 1 1 *1 d *28\r\n", "id 17 type 3 near v1" + rest},
      {"   $2014$ 17 3 0 300 1 *1 d *28\r\n", "id 17 type 3 near v300" + rest},
      {"   $2014$ 17 3 0 1 5 *1 d *28\r\n", "id 17 type 3 near v1" + rest},
      {"   $2014$ 17 3 16 1 1 *1 d *28\r\n", "id 17 type 3 near v1" + rest},
      {"   $2014$ 17 99 0 1 1 *1 d *28\r\n", "id 17 type 99 near v1" + rest},
      {"   $2014$ 17 3 0 1 1 *5 hello *28\r\n",
       "id 17 type 3 near v1 hello 28: " + std::string(kGet) + "."},
      {"   $2014$ 17 3 1 1 1 *8 $2014$ \n *28\r\n",
       "id 17 type 3 sealed near v1 $2014$ \n 28: " + std::string(kGet) + "."},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.header);
    expect_frames(frame(one.header), {one.said});
  }
}

TEST(FrameParser, SkipsWhatIsNoFrameAndCountsIt) {
  struct Case {
    std::string_view before;
    std::uint64_t resyncs;
  };
  const Case cases[] = {
      {"", 0},
      {"          ", 0},
      {"xyz!!", 1},
      {"$$20 $2014 ", 1},
      {"$2014", 1},
      {"$2014$", 1},
      {"   $2014$\t17 3 0 1 1 *1 d *28\r\n*2\r\n$3\r\nGET\r\n$9\r\ncity:rome\r\n", 1},
      {"*2\r\n$3\r\nGET\r\n$9\r\ncity:rome\r\n", 1},
      {"\0\0\0"sv, 1},
  };
  const std::string good = frame("$2014$ 7 3 0 1 1 *1 d *28\r\n");
  for (const Case& one : cases) {
    SCOPED_TRACE(one.before);
    const std::string stream = std::string(one.before) + good;
    expect_frames(stream, {"id 7 type 3 near v1 d 28: " + std::string(kGet) + "."});
    FrameParser parser;
    EXPECT_EQ(parser.parse(stream).found, Found::Header);
    EXPECT_EQ(parser.resync_count(), one.resyncs);
  }
}

TEST(FrameParser, SaysWhatIsWrongWithAHeader) {
  struct Case {
    std::string_view header;
    FrameError error;
  };
  const Case cases[] = {
      {"   $2014$  17 3 0 1 1 *1 d *28\r\n", FrameError::BadNumber},
      {"   $2014$ 17  3 0 1 1 *1 d *28\r\n", FrameError::BadNumber},
      {"   $2014$ -1 3 0 1 1 *1 d *28\r\n", FrameError::BadNumber},
      {"   $2014$ 17 3 0 1 11 *1 d *28\r\n", FrameError::BadNumber},
      {"   $2014$ 17 3 0 1 1 *1 d *28\n", FrameError::BadNumber},
      {"   $2014$ 17 3 0 1 1 *1 d *28\r\r", FrameError::BadNumber},
      {"   $2014$ 18446744073709551616 3 0 1 1 *1 d *28\r\n", FrameError::NumberTooLarge},
      {"   $2014$ 000000000000000000001 3 0 1 1 *1 d *28\r\n", FrameError::NumberTooLarge},
      {"   $2014$ 17 65536 0 1 1 *1 d *28\r\n", FrameError::NumberTooLarge},
      {"   $2014$ 17 3 0 4294967296 1 *1 d *28\r\n", FrameError::NumberTooLarge},
      {"   $2014$ 17 3 2 1 1 *1 d *28\r\n", FrameError::BadFlags},
      {"   $2014$ 17 3 3 1 1 *1 d *28\r\n", FrameError::BadFlags},
      {"   $2014$ 17 3 0 1 1 *0  *28\r\n", FrameError::BadData},
      {"   $2014$ 17 3 0 1 1 *513 ", FrameError::BadData},
      {"   $2014$ 17 3 0 1 1 1 d *28\r\n", FrameError::BadData},
      {"   $2014$ 17 3 0 1 1 *1 dd *28\r\n", FrameError::BadData},
      {"   $2014$ 17 3 0 1 1 *1 d  *28\r\n", FrameError::BadData},
      {"   $2014$ 17 3 0 1 1 *1 d *4294967296\r\n", FrameError::PayloadTooLarge},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.header);
    expect_frames(frame(one.header), {std::string(text_of(one.error))});
  }
}

TEST(FrameParser, AcceptsNumbersUpToTheirLimits) {
  const std::string data(kDataBytesMax, 'k');
  const std::string header = "   $2014$ 17 65535 0 4294967295 0 *512 " + data + " *4294967295\r\n";
  EXPECT_EQ(read({header}),
            std::vector<std::string>{"id 17 type 65535 far v4294967295 " + data + " 4294967295: "});
}

TEST(FrameParser, GivesUpAfterItsLimitOfOtherBytes) {
  constexpr std::string_view kMagic = "$2014$ ";
  const std::string header = std::string(kMagic) + "1 3 0 1 1 *1 d *0\r\n";
  for (const char filler : {' ', 'x'}) {
    const std::string most(kSearchedBytesMax - kMagic.size(), filler);
    EXPECT_EQ(read({most + header}), std::vector<std::string>{"id 1 type 3 near v1 d 0: ."});
    const std::string no_frame(text_of(FrameError::NoFrame));
    EXPECT_EQ(read({most + filler + header}), std::vector<std::string>{no_frame});
  }
}

TEST(FrameParser, SkipsNothingOnceAFrameWasEncrypted) {
  const std::string sealed = "   $2014$ 1 3 1 1 1 *1 d *2\r\nab";
  const std::string said = "id 1 type 3 sealed near v1 d 2: ab.";
  expect_frames(sealed + sealed, {said, said});
  expect_frames(sealed + "x" + sealed, {said, std::string(text_of(FrameError::OutOfStep))});
  expect_frames(sealed + "$2$2014$ 1", {said, std::string(text_of(FrameError::OutOfStep))});
}

TEST(FrameParser, StaysBadAfterDamage) {
  FrameParser parser;
  EXPECT_EQ(parser.parse("$2014$ x").found, Found::Bad);
  const FrameParser::Step step = parser.parse("$2014$ 1 3 0 1 1 *1 d *0\r\n");
  EXPECT_EQ(step.found, Found::Bad);
  EXPECT_EQ(step.taken_bytes, 0U);
}

/// Reads `parts`, which are one frame, lying in memory one behind the other. Where its payload is
/// not as long as announced, it is taken as whoever knows the message in it would do it.
void expect_recorded(FrameParser& parser, const Recording& recording, const Pieces& parts) {
  const bool is_announced = recording.payload.size() == recording.header.payload_bytes;
  std::size_t headers = 0;
  const char* payload_at = nullptr;
  std::size_t payload_left = recording.payload.size();
  for (std::string_view part : parts) {
    while (!part.empty()) {
      if (headers == 1 && !is_announced) {
        ASSERT_LE(part.size(), payload_left);
        payload_left -= part.size();
        break;
      }
      const FrameParser::Step step = parser.parse(part);
      ASSERT_NE(step.found, Found::Bad) << text_of(parser.error());
      if (step.found == Found::Header) {
        FrameHeader expected = recording.header;
        expected.data = recording.data;
        ASSERT_EQ(parser.header(), expected);
        payload_at = part.data() + step.taken_bytes;
        ++headers;
      } else if (step.found == Found::Payload) {
        ASSERT_EQ(step.payload.data(), payload_at);
        payload_at += step.payload.size();
        payload_left -= step.payload.size();
      }
      part.remove_prefix(step.taken_bytes);
    }
  }
  ASSERT_EQ(headers, 1U);
  ASSERT_EQ(payload_left, 0U);
  if (!is_announced) {
    parser.end_payload();
  }
  ASSERT_TRUE(parser.is_between());
}

TEST(FrameParser, ReadsAllRecordedFramesHoweverTheyAreCut) {
  for (const Recording& recording : test::read_recordings(kRecordings, "plain")) {
    SCOPED_TRACE(recording.scenario + ": " + recording.header_text);
    const std::string bytes = recording.header_text + recording.payload;
    // Each cut costs little, but a value of a megabyte has a million places for one.
    const std::size_t stride = bytes.size() > 20'000 ? 997 : 1;
    FrameParser parser;
    expect_recorded(parser, recording, {bytes});
    expect_recorded(parser, recording, kvferry::test::cut_to_bytes(bytes));
    for (std::size_t at = 1; at < bytes.size(); at += at < 100 ? 1 : stride) {
      expect_recorded(parser, recording, kvferry::test::cut_in_two(bytes, at));
    }
    EXPECT_EQ(parser.resync_count(), 0U);
  }
}

TEST(FrameParser, ReadsRecordedConnectionsInOneGo) {
  std::map<std::string, std::string> streams;
  std::map<std::string, std::vector<std::string>> said;
  for (const Recording& recording : test::read_recordings(kRecordings, "plain")) {
    if (recording.payload.size() != recording.header.payload_bytes) {
      continue;  // What follows would be taken for its payload.
    }
    const std::string name = recording.scenario + recording.connection + recording.sender;
    streams[name] += recording.header_text + recording.payload;
    FrameHeader header = recording.header;
    header.data = recording.data;
    said[name].push_back(describe(header) + recording.payload + ".");
  }
  EXPECT_GT(streams.size(), 100U);
  for (const auto& [name, stream] : streams) {
    EXPECT_EQ(read({stream}), said[name]) << name;
  }
}

TEST(FrameParser, ReadsRecordedHeadersOfWhatWasNotKept) {
  for (const Recording& recording : test::read_recordings(kRecordings, "header")) {
    FrameParser parser;
    EXPECT_EQ(parser.parse(recording.header_text).found, Found::Header);
    FrameHeader expected = recording.header;
    expected.data = recording.data;
    EXPECT_EQ(parser.header(), expected);
  }
}

TEST(FrameParser, WaitsForTheRestOfARecordedFrameThatWasCut) {
  for (const Recording& recording : test::read_recordings(kRecordings, "cut")) {
    EXPECT_EQ(read({recording.header_text}),
              std::vector<std::string>{"id 18 type 5 near v1 d 17: $10\r\n012345"});
  }
}

/// How many frames `bytes` has, when payloads end where the message in them does. -1: damage.
int count_frames(std::string_view bytes) {
  FrameParser parser;
  int count = 0;
  while (!bytes.empty()) {
    const FrameParser::Step step = parser.parse(bytes);
    bytes.remove_prefix(step.taken_bytes);
    if (step.found == Found::Bad) {
      return -1;
    }
    if (step.found == Found::Header) {
      const bool is_get = bytes.starts_with(kGet);
      bytes.remove_prefix(is_get ? kGet.size() : 0);
      parser.end_payload();
      ++count;
    }
  }
  return count;
}

TEST(FrameParser, TellsFramesAsTheOriginalDoesInRecordedExperiments) {
  // By connection: what was sent there first, and then a good frame on most.
  const std::map<std::string, int> counts = {
      {"S>N#10", -1},  // Data of length 0, after which the original is deaf.
      {"S>N#16", -1},  // An id of more than 64 bits, which the original cuts.
      {"S>N#17", -1},  // A negative id.
      {"S>N#8", -1},   // Compressed, which the original ignores.
      {"S>N#18", 1},   // A tab for a blank: no frame.
      {"S>N#25", 1},   // A command without a frame.
      {"S>N#28", 1},   // Closed after the first one.
  };
  std::map<std::string, std::string> streams;
  for (const Recording& recording : test::read_recordings(kRecordings, "bytes")) {
    if (recording.sender == "S") {
      streams[recording.connection] += recording.header_text;
    } else {
      EXPECT_EQ(count_frames(recording.header_text), 1) << recording.header_text;
    }
  }
  EXPECT_EQ(streams.size(), 30U);
  for (const auto& [name, stream] : streams) {
    const auto expected = counts.find(name);
    EXPECT_EQ(count_frames(stream), expected == counts.end() ? 2 : expected->second) << stream;
  }
}

TEST(FrameParser, FindsNoFrameInRecordedGarbage) {
  for (const Recording& recording : test::read_recordings(kRecordings, "garbage")) {
    const std::string sealed = "   $2014$ 1 7 1 1 1 *1 d *1\r\nx";
    EXPECT_EQ(read({sealed, recording.header_text}).back(), text_of(FrameError::OutOfStep));
  }
}

TEST(HeaderText, IsWhatTheOriginalHasWritten) {
  std::size_t count = 0;
  for (const Recording& recording : test::read_recordings(kRecordings, "")) {
    const bool is_frame =
        recording.kind == "plain" || recording.kind == "sealed" || recording.kind == "header";
    // A stand-in has tried to leave the blanks out.
    if (!is_frame || !recording.header_text.starts_with("   ")) {
      continue;
    }
    FrameParser parser;
    ASSERT_EQ(parser.parse(recording.header_text).found, Found::Header);
    FrameHeader header = recording.header;
    header.data = recording.data == "*" ? parser.header().data : std::string_view(recording.data);
    const HeaderText made(header);
    EXPECT_EQ(made.text(), recording.header_text) << recording.scenario;
    ++count;
  }
  EXPECT_GT(count, 1000U);
}

TEST(HeaderText, HoldsTheLongestHeader) {
  const std::string data(kDataBytesMax, 'k');
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): the number with most digits.
  const auto widest_type = static_cast<FrameType>(65535);
  const HeaderText made({.id = ~std::uint64_t{0},
                         .type = widest_type,
                         .is_encrypted = true,
                         .is_same_dc = false,
                         .version = ~std::uint32_t{0},
                         .data = data,
                         .payload_bytes = ~std::uint64_t{0}});
  EXPECT_EQ(made.text(), "   $2014$ 18446744073709551615 65535 1 4294967295 0 *512 " + data +
                             " *18446744073709551615\r\n");
}

TEST(HeaderText, IsTheSameWhenWrittenInPlace) {
  for (const FrameType type : {FrameType::Request, FrameType::Forward, FrameType::Reply}) {
    for (const std::uint64_t number : {0UL, 9UL, 10UL, ~0UL}) {
      const FrameHeader header{
          .id = number, .type = type, .is_same_dc = number % 2 == 0, .payload_bytes = number};
      std::string text(kPlainHeaderBytesMax, '?');
      text.resize(write_plain_header(header, number, text.data()));
      EXPECT_EQ(text, HeaderText(header).text());
    }
  }
}

}  // namespace
}  // namespace kvferry::dnode::frame_parser_test
