#include "config/mcrouter/json_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <nlohmann/json.hpp>

#include "core/base/text.h"

namespace kvferry::mcrouter {
namespace {

constexpr std::string_view kJsonWordBytes = "0123456789+-.Eaeflnrstu";  // Numbers and literals.

/// Returns the comment, string, word or single byte with which `rest` begins.
std::string_view first_piece(std::string_view rest) {
  if (rest.starts_with("//")) {
    return rest.substr(0, rest.find_first_of("\r\n"));
  }
  if (rest.starts_with("/*")) {
    return rest.substr(0, std::min(rest.find("*/", 2), rest.size()) + 2);
  }
  if (rest.starts_with('"')) {
    std::size_t end = 1;
    while (end < rest.size() && rest[end] != '"') {
      end += rest[end] == '\\' ? 2U : 1U;
    }
    return rest.substr(0, end + 1);
  }
  return rest.substr(0, std::max<std::size_t>(1, rest.find_first_not_of(kJsonWordBytes)));
}

/// Removes trailing commas and records where each value is, because the JSON library refuses the
/// former and does not report the latter. This validates nothing.
struct JsonOutline {
  explicit JsonOutline(std::string_view text) : without_trailing_commas(text) {
    constexpr std::size_t kNone = std::string_view::npos;
    std::size_t comma = kNone;  // The offset of the last piece, if it is a comma after a value.
    char before = '[';
    for (std::size_t at = 0; at < text.size();) {
      const std::string_view piece = first_piece(text.substr(at));
      const auto is_one_of = [piece](std::string_view bytes) {
        return bytes.find(piece.front()) != kNone;
      };
      if (is_one_of("\"[{") || is_one_of(kJsonWordBytes)) {
        values.push_back(piece);
      } else if (is_one_of("]}") && comma != kNone) {
        without_trailing_commas[comma] = ' ';
      }
      if (!is_one_of("/ \t\r\n")) {
        comma = piece == "," && before != '[' && before != '{' ? at : kNone;
        before = piece.front();
      }
      at += piece.size();
    }
  }

  std::string without_trailing_commas;
  std::vector<std::string_view> values;  // Names, scalars and opening brackets, in order.
};

class JsonReader final : public nlohmann::json::json_sax_t {
 public:
  explicit JsonReader(Translation& translation)
      : translation_(translation), text_(translation.source().text()) {}

  const Node* read() {
    if (text_.size() > config::kFileBytesMax) {
      fail(place(std::string_view(text_.begin(), text_.begin())),
           fmt::format("the text is larger than {} bytes", config::kFileBytesMax));
      return nullptr;
    }
    // The library would treat a NUL byte as the end of the text.
    if (const std::size_t nul = text_.find('\0'); nul != std::string_view::npos) {
      fail(place(text_.substr(nul, 1)), "the text has a NUL byte");
      return nullptr;
    }
    JsonOutline outline(text_);
    values_ = std::move(outline.values);
    const bool is_read = nlohmann::json::sax_parse(outline.without_trailing_commas, this,
                                                   nlohmann::json::input_format_t::json,
                                                   /*strict=*/true, /*ignore_comments=*/true);
    return is_read ? root_ : nullptr;
  }

  // The library calls these, and stops when one returns false.
  bool null() override { return add(next()); }
  bool boolean(bool /*value*/) override { return add(next()); }
  bool number_integer(number_integer_t /*value*/) override { return add(next()); }
  bool number_unsigned(number_unsigned_t /*value*/) override { return add(next()); }
  bool number_float(number_float_t /*value*/, const string_t& /*text*/) override {
    return add(next());
  }
  bool string(string_t& text) override { return add(next_string(text)); }
  bool binary(binary_t& /*value*/) override { return false; }
  bool start_object(std::size_t /*count*/) override { return open(Node::Kind::Mapping); }
  bool start_array(std::size_t /*count*/) override { return open(Node::Kind::Sequence); }
  bool end_object() override { return end_array(); }
  bool end_array() override {
    open_.pop_back();
    return true;
  }
  bool key(string_t& text) override {
    key_ = &next_string(text);
    return true;
  }
  bool parse_error(std::size_t position, const std::string& token,
                   const nlohmann::json::exception& error) override {
    // The library's text begins with a position of its own, and may quote much of the input.
    std::string reason = error.what();
    const std::string quotation = fmt::format("; last read: '{}'", token);
    if (const std::size_t at = reason.find(quotation); at != std::string::npos) {
      reason.erase(at, quotation.size());
    }
    std::string_view rest = reason;
    base::take_until(rest, rest.find(" - ") == std::string_view::npos ? "] " : " - ");
    const Node& at = place(text_.substr(std::clamp(position - 1, offset_, text_.size()), 0));
    const bool is_at_end = rest.ends_with("'}'") || rest.ends_with("']'");
    return fail(at, config::printable(rest, 200),
                is_at_end ? "a comma or a bracket may be missing before this" : "");
  }

 private:
  struct Container {
    Node* node = nullptr;
    std::map<std::string_view, std::size_t> places{};  // The index of each member of an object.
  };

  /// Returns the line and column of `offset`. It counts on from the previous offset, so that a file
  /// of one long line takes linear time.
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

  /// Returns a node for `piece`, which must be a view into text_ that follows all earlier pieces.
  Node& place(std::string_view piece) {
    Node& node = translation_.add_node();
    node.text = piece;
    node.expanded_nodes += piece.size() / kBytesPerValue;
    node.start = move_to(static_cast<std::size_t>(piece.data() - text_.data()));
    node.end = move_to(offset_ + piece.size());
    return node;
  }

  Node& next() { return place(values_.at(values_used_++)); }

  Node& next_string(const std::string& text) {
    Node& node = next();
    node.is_quoted = true;
    node.text = text;
    return node;
  }

  bool add(const Node& value) {
    if (open_.empty()) {
      root_ = &value;
      return true;
    }
    Node& parent = *open_.back().node;
    if (parent.is_sequence()) {
      parent.items.push_back(&value);
    } else if (const auto [known, is_new] =
                   open_.back().places.emplace(key_->text, parent.entries.size());
               is_new) {
      parent.entries.push_back({key_, &value});
    } else {
      translation_.warn(*key_, cite(key_->text) + " is given twice, and only the last one counts");
      parent.entries[known->second] = {key_, &value};
    }
    return true;
  }

  bool open(Node::Kind kind) {
    Node& node = next();
    node.kind = kind;
    add(node);
    open_.push_back({.node = &node});
    return open_.size() <= config::kDepthMax ||
           fail(node, fmt::format("nested deeper than {} levels", config::kDepthMax));
  }

  bool fail(const Node& at, std::string_view reason, std::string_view hint = {}) {
    translation_.fail(at, "E-json", fmt::format("cannot read JSON: {}", reason), hint);
    return false;
  }

  Translation& translation_;
  std::string_view text_;
  std::vector<std::string_view> values_;
  std::size_t values_used_ = 0;
  std::vector<Container> open_;
  const Node* key_ = nullptr;  // The name of the next member.
  const Node* root_ = nullptr;
  std::size_t offset_ = 0;
  config::Mark mark_;  // The position of offset_.
};

}  // namespace

const Node* read_json(Translation& translation) {
  return JsonReader(translation).read();
}

}  // namespace kvferry::mcrouter
