#include "server/cli/ring/terminal_text.h"

#include <cstdio>
#include <memory>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::cli::terminal_text_test {
namespace {

template <typename Script>
std::string output_of(std::optional<std::size_t> columns, Script script) {
  std::string bytes(1024, '\0');
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      fmemopen(bytes.data(), bytes.size(), "w"), &std::fclose);
  ProgressLine line(file.get(), columns);
  script(line);
  return bytes.substr(0, bytes.find('\0'));
}

constexpr base::SteadyTime kStart{};

TEST(TerminalText, ChoosesAUnit) {
  EXPECT_EQ(duration_text(0.44), "0.4 s");
  EXPECT_EQ(duration_text(119), "119 s");
  EXPECT_EQ(duration_text(120), "2 min");
  EXPECT_EQ(duration_text(7200), "2 h");
  EXPECT_EQ(duration_text(172'800), "2 d");
}

TEST(ProgressLine, RewritesOneLineWithinTheWidthOfATerminal) {
  EXPECT_EQ(output_of(6,
                      [](ProgressLine& line) {
                        line.update("one", kStart);
                        line.update("one", kStart);
                        line.update("too long", kStart);
                        line.print("finished");
                      }),
            "\r\x1b[Kone\r\x1b[Ktoo l\r\x1b[Kfinished\n");
}

TEST(ProgressLine, PrintsFewPlainLinesElsewhere) {
  EXPECT_EQ(output_of(std::nullopt,
                      [](ProgressLine& line) {
                        line.update("one", kStart);
                        line.update("too soon", kStart + base::Millis(1));
                        line.update("two", kStart + ProgressLine::kPlainLineInterval);
                        line.update("two", kStart + 5 * ProgressLine::kPlainLineInterval);
                        line.print("finished");
                      }),
            "one\ntwo\nfinished\n");
}

}  // namespace
}  // namespace kvferry::cli::terminal_text_test
