// ReplyLifter translates one RESP2 reply into RESP3 as it arrives. It converts every null, and
// applies the command's ReplyShape to the rest:
//
//   HGETALL   *4 f 1 g 2                    %2 f 1 g 2
//   ZRANGE    *4 a 1 b 2.5                  *2 *2 a ,1 *2 b ,2.5
//   XREAD     *1 *2 st [...]                %1 st [...]
//
// Elements that are already RESP3 pass unchanged, because a merged reply can mix both versions. The
// input must have passed ReplyScanner. The output is then well formed too, whatever its content.
//
// Memory:    It keeps a few words for each level of nesting.
// Threads:   It is not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/reply_shapes.h"

namespace kvferry::redis {

class ReplyLifter {
 public:
  /// `shape` must outlive the lifter, as must the shapes in `elements` below. A shape says which
  /// arrays become maps or sets, and which strings become doubles.
  explicit ReplyLifter(const ReplyShape& shape) noexcept : shape_(&shape) {}
  /// Translates the reply to EXEC, which is an array whose elements have these shapes.
  explicit ReplyLifter(std::vector<const ReplyShape*> elements);

  /// Appends the translation of the next `bytes` to `out`. Only an unfinished line can be held
  /// back.
  void lift(std::string_view bytes, std::string& out);

 private:
  enum class Phase : std::uint8_t {
    Type,    // Expects the first byte of an element.
    Line,    // Copies bytes up to a line end.
    Head,    // Collects the line with a length or a count.
    Bulk,    // Copies the bytes of a string.
    Number,  // Collects a string that will become a double.
    Raw,     // Has lost the structure, and copies everything.
  };
  struct Level {
    const ReplyShape* shape;
    ReplyShape::Form form;    // Plain if the array does not fit the shape.
    std::int64_t left;        // Elements that have not ended.
    const ReplyShape* field;  // Of the value that comes next in a Map.
    bool is_value;            // A value comes next, not a name.
  };

  void begin_element(char type, std::string& out);
  /// Returns the shape of the next element of the innermost level.
  const ReplyShape* next_shape(std::string& out);
  void take_line(std::string_view& bytes, std::string& out);
  void take_head(std::string_view& bytes, std::string& out);
  void take_bulk(std::string_view& bytes, std::string& out);
  void take_number(std::string_view& bytes, std::string& out);
  void on_head(std::string& out);
  void on_string(std::int64_t length, std::string& out);
  void on_array(std::int64_t count, std::string& out);
  void push(ReplyShape::Form form, std::int64_t elements);
  void end_element();

  const ReplyShape* shape_;                  // Shape of the current element.
  std::vector<const ReplyShape*> elements_;  // Of EXEC.
  std::vector<Level> levels_;
  std::string head_;  // Header line or number of the current element.
  std::string name_;  // Latest field name of a map, possibly truncated.
  std::uint64_t bulk_left_ = 0;
  Phase phase_ = Phase::Type;
  bool is_half_ = false;    // The element is a pair that loses its array header.
  bool is_naming_ = false;  // The element is a name to look up among the fields.
};

}  // namespace kvferry::redis
