#include "lua/function_dump.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace kvferry::lua {
namespace {

/// A dump begins with a header and the number of upvalues.
constexpr std::size_t kHeaderBytes = 4 + 1 + 1 + 6 + 1 + 1 + 1 + 8 + 8 + 1;
/// The parameter count, the vararg flag and the stack size take a byte each.
constexpr std::size_t kFrameBytes = 3;
constexpr std::size_t kUpvalueBytes = 3;

using Instruction = std::uint32_t;
constexpr Instruction kOpcodeMask = 0x7F;
constexpr Instruction kCallOpcode = 68;
constexpr Instruction kTailCallOpcode = 69;
/// In the list of line steps, this means that the instruction's line is in the list that follows.
constexpr std::int8_t kAbsoluteLine = -0x80;

/// Reads a dump from the front. Past the end, it returns zeros and sets is_bad.
struct DumpReader {
  std::string_view rest;
  bool is_bad = false;

  unsigned char byte() {
    if (rest.empty()) {
      is_bad = true;
      return 0;
    }
    const auto first = static_cast<unsigned char>(rest.front());
    rest.remove_prefix(1);
    return first;
  }
  /// Reads seven bits per byte, most significant first. The last byte has its top bit set.
  std::size_t number() {
    std::size_t value = 0;
    for (int i = 0; i < 10; ++i) {
      const unsigned char each = byte();
      value = (value << 7U) | (each & 0x7FU);
      if ((each & 0x80U) != 0 || is_bad) {
        return value;
      }
    }
    is_bad = true;
    return 0;
  }
  std::string_view take(std::size_t bytes) {
    is_bad = is_bad || bytes > rest.size();
    const std::string_view front = rest.substr(0, bytes);
    rest.remove_prefix(front.size());
    return front;
  }
  /// A string's size counts one more, and 0 stands for no string.
  void skip_string() { take(std::max<std::size_t>(number(), 1) - 1); }
  /// Returns what has been read since `rest` was `earlier`.
  std::string_view since(std::string_view earlier) const {
    return earlier.substr(0, earlier.size() - rest.size());
  }
};

/// The parts of one function in a dump.
struct Prototype {
  int first_line = 0;
  std::string_view code{};
  std::string_view instructions{};
  std::string_view constants{};
  bool has_text_constants = true;
  std::string_view line_steps{};  // One for each instruction, or none in a stripped function.
  std::vector<int> absolute_lines{};
};

/// Returns whether the constant is a string.
bool skip_constant(DumpReader& reader) {
  constexpr unsigned kTypeMask = 0x0F;
  const unsigned type = reader.byte() & kTypeMask;
  if (type == LUA_TSTRING) {
    reader.skip_string();
  } else if (type == LUA_TNUMBER) {
    static_assert(sizeof(lua_Number) == sizeof(lua_Integer));
    reader.take(sizeof(lua_Number));
  }
  return type == LUA_TSTRING;
}

void read_debug_lists(DumpReader& reader, Prototype& function) {
  function.line_steps = reader.take(reader.number());
  for (std::size_t left = reader.number(); left != 0 && !reader.is_bad; --left) {
    reader.number();  // The instruction.
    function.absolute_lines.push_back(static_cast<int>(reader.number()));
  }
  for (std::size_t locals = reader.number(); locals != 0 && !reader.is_bad; --locals) {
    reader.skip_string();
    reader.number();  // The first and the last instruction of its scope.
    reader.number();
  }
  for (std::size_t upvalues = reader.number(); upvalues != 0 && !reader.is_bad; --upvalues) {
    reader.skip_string();
  }
}

/// Lua's parser limits the depth of nested functions.
Prototype read_prototype(DumpReader& reader) {
  reader.skip_string();  // The name of the source.
  Prototype function{.first_line = static_cast<int>(reader.number())};
  reader.number();  // The last line.
  const std::string_view code = reader.rest;
  reader.take(kFrameBytes);
  function.instructions = reader.take(reader.number() * sizeof(Instruction));
  function.code = reader.since(code);
  const std::string_view constants = reader.rest;
  for (std::size_t left = reader.number(); left != 0 && !reader.is_bad; --left) {
    function.has_text_constants = skip_constant(reader) && function.has_text_constants;
  }
  function.constants = reader.since(constants);
  reader.take(reader.number() * kUpvalueBytes);
  for (std::size_t nested = reader.number(); nested != 0 && !reader.is_bad; --nested) {
    read_prototype(reader);
  }
  read_debug_lists(reader, function);
  return function;
}

std::vector<int> find_tail_call_lines(const Prototype& function) {
  // A call's operand B is one more than its arguments, or 0 if their number is open.
  constexpr unsigned kOperandShift = 16;
  constexpr std::uint8_t kThreeArguments = 4;
  std::vector<int> tail_lines;
  std::vector<int> other_lines;
  int line = function.first_line;
  auto absolute = function.absolute_lines.begin();
  for (std::size_t at = 0; at < function.line_steps.size(); ++at) {
    const auto step = static_cast<std::int8_t>(function.line_steps[at]);
    if (step == kAbsoluteLine && absolute == function.absolute_lines.end()) {
      return {};
    }
    line = step == kAbsoluteLine ? *absolute++ : line + step;
    Instruction instruction = 0;
    std::memcpy(&instruction, &function.instructions[at * sizeof(Instruction)],
                sizeof(Instruction));
    const Instruction opcode = instruction & kOpcodeMask;
    const auto operand = static_cast<std::uint8_t>(instruction >> kOperandShift);
    if ((opcode == kCallOpcode || opcode == kTailCallOpcode) &&
        (operand == kThreeArguments || operand == 0)) {
      (opcode == kTailCallOpcode ? tail_lines : other_lines).push_back(line);
    }
  }
  std::ranges::sort(other_lines);
  std::erase_if(tail_lines,
                [&](int each) { return std::ranges::binary_search(other_lines, each); });
  return tail_lines;
}

int append(lua_State* /*lua*/, const void* bytes, std::size_t size, void* out) {
  static_cast<std::string*>(out)->append(static_cast<const char*>(bytes), size);
  return 0;
}

}  // namespace

FunctionDump read_function(lua_State* lua, int index) {
  std::string bytes;
  lua_pushvalue(lua, index);
  lua_dump(lua, &append, &bytes, 0);
  lua_pop(lua, 1);
  DumpReader reader{bytes};
  reader.take(kHeaderBytes);
  const Prototype function = read_prototype(reader);
  if (reader.is_bad || !reader.rest.empty() ||
      function.line_steps.size() * sizeof(Instruction) > function.instructions.size()) {
    return {};
  }
  return {.code = std::string(function.code),
          .constants = std::string(function.constants),
          .has_text_constants = function.has_text_constants,
          .tail_call_lines = find_tail_call_lines(function)};
}

}  // namespace kvferry::lua
