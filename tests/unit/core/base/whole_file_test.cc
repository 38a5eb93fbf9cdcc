#include "core/base/whole_file.h"

#include <array>
#include <fcntl.h>
#include <string>
#include <string_view>
#include <unistd.h>

#include <gtest/gtest.h>

#include "core/base/fd.h"

namespace kvferry::base::whole_file_test {
namespace {

/// The process remembers pipes by their path, so each test's pipe gets a number of its own.
class Pipe {
 public:
  explicit Pipe(std::string_view content) {
    static int next_number = 500;
    std::array<int, 2> ends{};
    EXPECT_EQ(pipe(ends.data()), 0);
    const Fd reader(ends[0]);
    const Fd writer(ends[1]);
    reader_ = Fd(fcntl(reader.get(), F_DUPFD_CLOEXEC, next_number++));
    put(writer, content);
  }

  std::string path() const { return "/dev/fd/" + std::to_string(reader_.get()); }
  Fd open_writer() const { return Fd(open(path().c_str(), O_WRONLY | O_CLOEXEC)); }
  static void put(const Fd& writer, std::string_view content) {
    EXPECT_EQ(write(writer.get(), content.data(), content.size()), std::ssize(content));
  }

  std::string read(std::size_t bytes_max = 100) const {
    const Result<std::string> bytes = read_whole_file(path(), bytes_max);
    return bytes ? *bytes : "error: " + bytes.error().text();
  }

 private:
  Fd reader_;
};

TEST(WholeFile, ADrainedPipeKeepsItsContentUntilItIsFilledAgain) {
  const Pipe pipe("first");
  EXPECT_EQ(pipe.read(), "first");
  EXPECT_EQ(pipe.read(), "first");
  Pipe::put(pipe.open_writer(), "second");
  EXPECT_EQ(pipe.read(), "second");
  EXPECT_EQ(pipe.read(), "second");
}

TEST(WholeFile, AWriterThatDoesNotFinishFailsALaterRead) {
  const Pipe pipe("first");
  EXPECT_EQ(pipe.read(), "first");
  const Fd writer = pipe.open_writer();
  Pipe::put(writer, "sec");
  EXPECT_TRUE(pipe.read().ends_with("the writer of this pipe has not closed it"));
}

TEST(WholeFile, APipeHasTheSizeLimitOfAFile) {
  EXPECT_EQ(Pipe("1234").read(4), "1234");
  EXPECT_TRUE(Pipe("12345").read(4).ends_with("the file is larger than 4 bytes"));
}

}  // namespace
}  // namespace kvferry::base::whole_file_test
