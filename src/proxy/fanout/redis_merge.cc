#include "proxy/fanout/redis_merge.h"

#include <algorithm>
#include <unordered_set>
#include <vector>

#include "core/protocol/resp/array_walker.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::fanout {

namespace {

using redis::Merge;
using resp::ArrayWalker;
using Elements = std::vector<std::string_view>;

void append_number(std::string& out, std::int64_t number) {
  out += ':' + std::to_string(number) + "\r\n";
}

void append_array(std::string& out, const Elements& elements) {
  out += resp::LengthLine('*', elements.size()).text();
  for (const std::string_view element : elements) {
    out += element;
  }
}

bool merge_numbers(Merge merge, std::span<const std::string> replies, std::string& out) {
  std::int64_t merged = 0;
  for (std::size_t i = 0; i < replies.size(); ++i) {
    std::int64_t number = 0;
    if (!read_number_reply(replies[i], number)) {
      return false;
    }
    if (merge == Merge::Minimum) {
      merged = i == 0 ? number : std::min(merged, number);
    } else if (__builtin_add_overflow(merged, number, &merged)) {
      return false;
    }
  }
  append_number(out, merged);
  return true;
}

bool merge_elements(Merge merge, std::span<const std::string> replies, std::string& out) {
  Elements all;
  for (const std::string& reply : replies) {
    if (!read_elements(reply, all)) {
      return false;
    }
  }
  if (merge == Merge::Union) {
    std::unordered_set<std::string_view> seen;
    std::erase_if(all, [&](std::string_view element) { return !seen.insert(element).second; });
  }
  append_array(out, all);
  return true;
}

/// Sums the counts in replies of name-count pairs. All replies list the same names in request
/// order, and a name may occur twice.
bool sum_by_name(std::span<const std::string> replies, std::string& out) {
  Elements names;
  std::vector<std::int64_t> sums;
  for (const std::string& reply : replies) {
    Elements elements;
    const bool is_first = &reply == replies.data();
    if (!read_elements(reply, elements) || elements.size() % 2 != 0 ||
        (!is_first && elements.size() != 2 * names.size())) {
      return false;
    }
    sums.resize(elements.size() / 2, 0);
    for (std::size_t i = 0; i < sums.size(); ++i) {
      std::int64_t number = 0;
      const std::string_view name = elements[2 * i];
      if (!read_number_reply(elements[2 * i + 1], number) || (!is_first && names[i] != name)) {
        return false;
      }
      if (is_first) {
        names.push_back(name);
      }
      if (__builtin_add_overflow(sums[i], number, &sums[i])) {
        return false;
      }
    }
  }
  out += resp::LengthLine('*', 2 * names.size()).text();
  for (std::size_t i = 0; i < names.size(); ++i) {
    out += names[i];
    append_number(out, sums[i]);
  }
  return true;
}

/// Merges equally long arrays of numbers by position, taking their minimum or their logical AND.
bool merge_places(Merge merge, std::span<const std::string> replies, std::string& out) {
  std::vector<std::int64_t> all;
  for (std::size_t i = 0; i < replies.size(); ++i) {
    Elements elements;
    if (!read_elements(replies[i], elements) || (i != 0 && elements.size() != all.size())) {
      return false;
    }
    all.resize(elements.size());
    for (std::size_t place = 0; place < elements.size(); ++place) {
      std::int64_t number = 0;
      if (!read_number_reply(elements[place], number)) {
        return false;
      }
      number = merge == Merge::LogicalAnd ? static_cast<std::int64_t>(number != 0) : number;
      all[place] = i == 0 ? number : std::min(all[place], number);
    }
  }
  out += resp::LengthLine('*', all.size()).text();
  for (const std::int64_t number : all) {
    append_number(out, number);
  }
  return true;
}

/// Whether `reply` to FUNCTION STATS reports a running script.
bool tells_of_running(std::string_view reply) {
  constexpr std::string_view kName = "running_script\r\n";
  const std::size_t at = reply.find(kName);
  if (at == std::string_view::npos) {
    return false;
  }
  const std::string_view value = reply.substr(at + kName.size());
  return !value.starts_with('_') && !value.starts_with("$-1") && !value.starts_with("*-1");
}

}  // namespace

bool read_elements(std::string_view reply, std::vector<std::string_view>& elements) {
  ArrayWalker walker;
  while (!reply.empty()) {
    const ArrayWalker::Step step = walker.next(reply);
    if (step.found == ArrayWalker::Found::Bad || step.found == ArrayWalker::Found::More) {
      return false;
    }
    if (step.found == ArrayWalker::Found::Element) {
      elements.push_back(reply.substr(0, step.taken_bytes));
    }
    reply.remove_prefix(step.taken_bytes);
  }
  return walker.is_over();
}

bool read_number_reply(std::string_view reply, std::int64_t& number) noexcept {
  return reply.size() > 3 && reply.starts_with(':') && reply.ends_with("\r\n") &&
         resp::read_integer(reply.substr(1, reply.size() - 3), number);
}

bool merge_replies(Merge merge, std::span<const std::string> replies, std::string& out) {
  out.clear();
  switch (merge) {
    case Merge::AllOk:
      out = replies.front();
      return std::all_of(replies.begin(), replies.end(),
                         [](const std::string& reply) { return reply == "+OK\r\n"; });
    case Merge::Minimum:
      return replies.front().starts_with(':') ? merge_numbers(merge, replies, out)
                                              : merge_places(merge, replies, out);
    case Merge::Sum:
      return merge_numbers(merge, replies, out);
    case Merge::Concatenated:
    case Merge::Union:
      return merge_elements(merge, replies, out);
    case Merge::SumByName:
      return sum_by_name(replies, out);
    case Merge::LogicalAnd:
      return merge_places(merge, replies, out);
    case Merge::FirstRunning: {
      const auto found = std::find_if(replies.begin(), replies.end(), tells_of_running);
      out = found == replies.end() ? replies.front() : *found;
      return true;
    }
    case Merge::One:
    case Merge::FirstOfAll:
    case Merge::FirstSuccess:
      out = replies.front();
      return true;
    case Merge::Local:
    case Merge::KeyedArray:
    case Merge::Cursor:
      break;
  }
  return false;
}

}  // namespace kvferry::fanout
