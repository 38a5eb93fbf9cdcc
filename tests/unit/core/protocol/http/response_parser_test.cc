#include "core/protocol/http/response_parser.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/protocol/http/request.h"

namespace kvferry::http::response_parser_test {
namespace {

std::string play(const std::vector<std::string_view>& pieces) {
  ResponseParser parser;
  std::string body;
  for (const std::string_view piece : pieces) {
    if (!parser.parse(piece, body)) {
      return "bad";
    }
  }
  return parser.may_end() ? std::to_string(parser.status()).append(body) : "cut";
}

TEST(ResponseParser, TellsTheSameHoweverTheStreamIsCut) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"HTTP/1.0 200 OK\nA: b\n\nabc", "200abc"},
      {"HTTP/1.1 503\r\ncontent-LENGTH:  2\r\n\r\nabc", "503ab"},
      {"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", "200"},
      {"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabc", "cut"},
      {"HTTP/1.1 200 OK\r\nA: b\r\n", "cut"},
      {"HTTP/1.1 200\nTransfer-Encoding: chunked\n\nA;x\r\nabcdefghij\r\n1\r\nk\r\n0\r\nT: 1\r\n",
       "200abcdefghijk"},
      {"HTTP/1.1 200\nTransfer-Encoding: chunked\n\n1\r\na\r\n", "cut"},
      {"HTTP/1.1 200\nTransfer-Encoding: chunked\n\n1\r\nab\r\n", "bad"},
      {"HTTP/1.1 200\nTransfer-Encoding: chunked\n\n10000000000000000\r\n", "bad"},
      {"HTTP/1.1 200\nTransfer-Encoding: chunked\nContent-Length: 1\n", "bad"},
      {"HTTP/1.1 200\nTransfer-Encoding: gzip\n", "bad"},
      {"HTTP/1.1 200\nContent-Length: -1\n", "bad"},
      {"HTTP/1.1 2000\n", "bad"},
      {"200 OK\n", "bad"}};
  for (const auto& [stream, told] : cases) {
    std::vector<std::string_view> bytes;
    for (std::size_t at = 0; at < stream.size(); ++at) {
      EXPECT_EQ(play({stream.substr(0, at), stream.substr(at)}), told) << stream << at;
      bytes.push_back(stream.substr(at, 1));
    }
    EXPECT_EQ(play(bytes), told) << stream;
  }
}

TEST(ResponseParser, LimitsTheHead) {
  const auto with_size = [](std::size_t size) {
    std::string head = "HTTP/1.1 200 OK\nA: ";
    head.resize(size - 2, 'a');
    return play({head, "\n\n"});
  };
  EXPECT_EQ(with_size(kHeadBytesMax - 1), "200");
  EXPECT_EQ(with_size(kHeadBytesMax), "200");
  EXPECT_EQ(with_size(kHeadBytesMax + 1), "bad");
}

TEST(ResponseParser, ReadsRetryAfterAsSecondsOrADate) {
  ResponseParser parser;
  std::string body;
  ASSERT_TRUE(parser.parse("HTTP/1.1 429\r\nretry-AFTER: 7 \r\n\r\n", body));
  const base::WallTime now(base::Seconds(784'111'770));
  EXPECT_EQ(parse_retry_after(parser.retry_after(), now), base::Seconds(7));
  EXPECT_EQ(parse_retry_after("Sun, 06 Nov 1994 08:49:37 GMT", now), base::Seconds(7));
  EXPECT_EQ(parse_retry_after("Sun, 06 Nov 1994 08:00:00 GMT", now), base::Seconds(0));
  for (const char* const bad : {"", "-1", "1.5", "soon", "Sun, 06 Nov", "99999999999"}) {
    EXPECT_EQ(parse_retry_after(bad, now), std::nullopt) << bad;
  }
}

}  // namespace
}  // namespace kvferry::http::response_parser_test
