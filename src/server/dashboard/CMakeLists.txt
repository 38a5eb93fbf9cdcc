# Each file becomes a raw string literal in one generated source. A change to a file runs CMake again.
set(embedded_entries "")
function(kvferry_embed name path)
  file(READ "${path}" text)
  set(embedded_entries "${embedded_entries}    {\"${name}\", R\"kvferry(${text})kvferry\"sv},\n" PARENT_SCOPE)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${path}")
endfunction()

if(KVFERRY_HAS_CHARTS)
  kvferry_embed(chart.min.js "${KVFERRY_CHART_JS}")
else()
  set(embedded_entries "    {\"chart.min.js\", \"// This build has no charts.\"sv},\n")
endif()
file(GLOB web_files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}/web" web/*.css web/*.html web/*.js web/*.svg)
foreach(name IN LISTS web_files)
  kvferry_embed("${name}" "${CMAKE_CURRENT_SOURCE_DIR}/web/${name}")
endforeach()

set(embedded_source "${CMAKE_CURRENT_BINARY_DIR}/embedded_files.cc")
file(WRITE "${embedded_source}.new" "#include \"server/dashboard/embedded_files.h\"\n\n"
  "namespace kvferry::dashboard {\n\nusing std::string_view_literals::operator\"\"sv;\n\n"
  "constexpr EmbeddedFile kEmbeddedFiles[] = {\n${embedded_entries}};\n\n"
  "std::span<const EmbeddedFile> embedded_files() noexcept {\n  return kEmbeddedFiles;\n}\n\n}\n")
file(COPY_FILE "${embedded_source}.new" "${embedded_source}" ONLY_IF_DIFFERENT)
set_source_files_properties("${embedded_source}" PROPERTIES
  COMPILE_OPTIONS -Wno-overlength-strings SKIP_PRECOMPILE_HEADERS ON)

kvferry_library(dashboard
  GENERATED ${embedded_source}
  DEPS http)
