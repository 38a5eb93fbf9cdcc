#include "mcrouter/json_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <nlohmann/json.hpp>

#include "base/text_file.h"

namespace kvferry::mcrouter {
namespace {

// The library's parser reports no positions and refuses trailing commas, so only its lexer is used.
using JsonInput = nlohmann::detail::iterator_input_adapter<const char*>;
using JsonLexer = nlohmann::detail::lexer<nlohmann::json, JsonInput>;
using JsonToken = JsonLexer::token_type;

class JsonReader {
 public:
  explicit JsonReader(Translation& translation)
      : translation_(translation),
        text_(translation.source().text()),
        lexer_(JsonInput(text_.data(), text_.data() + text_.size()), /*ignore_comments_=*/true) {}

  const Node* read() {
    if (text_.size() > config::kFileBytesMax) {
      return fail(fmt::format("the text is larger than {} bytes", config::kFileBytesMax));
    }
    advance();
    const Node* const root = read_value(0);
    // The lexer takes a NUL byte for the end.
    const bool is_at_end =
        token_ == JsonToken::end_of_input && lexer_.get_position().chars_read_total > text_.size();
    return root == nullptr || is_at_end ? root : expected("the end of the text");
  }

 private:
  /// Scans the next token into token_ and current_.
  void advance() {
    token_ = lexer_.scan();
    const std::size_t end = std::min(lexer_.get_position().chars_read_total, text_.size());
    const std::size_t start = std::max(offset_, end - std::min(end, token_bytes()));
    current_.is_quoted = token_ == JsonToken::value_string;
    current_.text = current_.is_quoted ? lexer_.get_string() : text_.substr(start, end - start);
    current_.start = move_to(start);
    current_.end = move_to(end);
  }

  std::size_t token_bytes() const {
    if (token_ == JsonToken::literal_true || token_ == JsonToken::literal_null) {
      return 4;
    }
    if (token_ == JsonToken::literal_false) {
      return 5;
    }
    return is_at_scalar() ? lexer_.get_token_string().size() : 1;
  }

  bool is_at_scalar() const {
    return token_ >= JsonToken::literal_true && token_ <= JsonToken::value_float;
  }

  /// Counts only from the previous offset on, so that a file of one long line takes linear time.
  config::Mark move_to(std::size_t offset) {
    const config::Source& source = translation_.source();
    if (const std::uint32_t line = source.line_of(offset); line != mark_.line) {
      mark_ = {.line = line};
      offset_ = static_cast<std::size_t>(source.raw_line(line).data() - text_.data());
    }
    mark_.column += static_cast<std::uint32_t>(
        config::character_count(text_.substr(offset_, offset - offset_)));
    offset_ = offset;
    return mark_;
  }

  bool skip(JsonToken token) {
    if (token_ != token) {
      return false;
    }
    advance();
    return true;
  }

  Node& take() {
    Node& node = translation_.add_node();
    node = current_;
    node.expanded_nodes += node.text.size() / kBytesPerValue;
    advance();
    return node;
  }

  const Node* read_value(std::uint32_t depth) {
    if (is_at_scalar()) {
      return &take();
    }
    const bool is_array = token_ == JsonToken::begin_array;
    if (!is_array && token_ != JsonToken::begin_object) {
      return expected("a value");
    }
    if (depth == config::kDepthMax) {
      return fail(fmt::format("nested deeper than {} levels", config::kDepthMax));
    }
    return is_array ? read_array(take(), depth + 1) : read_object(take(), depth + 1);
  }

  const Node* read_array(Node& array, std::uint32_t depth) {
    array.kind = Node::Kind::Sequence;
    while (!skip(JsonToken::end_array)) {
      if (array.items.emplace_back(read_value(depth)) == nullptr) {
        return nullptr;
      }
      if (!skip(JsonToken::value_separator) && token_ != JsonToken::end_array) {
        return expected("',' or ']'");
      }
    }
    return &array;
  }

  const Node* read_object(Node& object, std::uint32_t depth) {
    object.kind = Node::Kind::Mapping;
    std::map<std::string_view, std::size_t> places;
    while (!skip(JsonToken::end_object)) {
      if (token_ != JsonToken::value_string) {
        return expected("a name in double quotes");
      }
      const Node& key = take();
      const Node* const value =
          skip(JsonToken::name_separator) ? read_value(depth) : expected("':'");
      if (value == nullptr) {
        return nullptr;
      }
      if (const auto [place, is_new] = places.emplace(key.text, object.entries.size()); is_new) {
        object.entries.push_back({&key, value});
      } else {
        translation_.warn(key, cite(key.text) + " is given twice, and only the last one counts");
        object.entries[place->second] = {&key, value};
      }
      if (!skip(JsonToken::value_separator) && token_ != JsonToken::end_object) {
        return expected("',' or '}'");
      }
    }
    return &object;
  }

  const Node* expected(std::string_view what) {
    if (token_ != JsonToken::parse_error) {
      return fail(fmt::format("expected {}, found {}", what, JsonLexer::token_type_name(token_)));
    }
    const auto lookalike =
        base::find_lookalike(translation_.source().raw_line(current_.start.line));
    return fail(fmt::format("{}; expected {}", lexer_.get_error_message(), what),
                lookalike ? fmt::format("this line has {}", lookalike->name) : "");
  }

  const Node* fail(std::string_view reason, std::string_view hint = {}) {
    translation_.fail(current_, "E-json", fmt::format("cannot read JSON: {}", reason), hint);
    return nullptr;
  }

  Translation& translation_;
  std::string_view text_;
  JsonLexer lexer_;
  JsonToken token_ = JsonToken::uninitialized;
  Node current_;
  std::size_t offset_ = 0;
  config::Mark mark_;  // The position of offset_.
};

}  // namespace

const Node* read_json(Translation& translation) {
  return JsonReader(translation).read();
}

}  // namespace kvferry::mcrouter
