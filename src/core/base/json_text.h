// These functions write JSON strings for the log, the admin server and `kvferry explain`. JSON
// cannot hold bytes that are not UTF-8, so each such byte becomes the four characters \xNN.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kvferry::base {

/// Returns the size (1 to 4) of the UTF-8 character at the front of `bytes`, or 0 if it is invalid.
/// Overlong forms, surrogates and values above U+10FFFF are invalid.
std::size_t utf8_character_bytes(std::string_view bytes) noexcept;

/// Appends `text` as a JSON string, quotes included.
void append_json_string(std::string& out, std::string_view text);
/// Returns `text` as a JSON string, quotes included.
std::string json_string(std::string_view text);

/// Appends "\xNN" for one byte, as logs and JSON show bytes that have no character.
void append_hex_escape(std::string& out, char byte);

}  // namespace kvferry::base
