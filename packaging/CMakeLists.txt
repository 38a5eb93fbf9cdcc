# The rules of `cmake --install`.
#
# This folder is also a project of its own, which installs a program that was built elsewhere:
#   cmake -S packaging -B FOLDER -DKVFERRY_PROGRAM=PATH
cmake_minimum_required(VERSION 4.4)
if(NOT TARGET kvferry)
  project(kvferry LANGUAGES NONE)
  set(CMAKE_SIZEOF_VOID_P 8)  # GNUInstallDirs needs it to choose the folder of libraries, where nothing is installed.
endif()
include(GNUInstallDirs)
get_filename_component(root "${CMAKE_CURRENT_SOURCE_DIR}" DIRECTORY)

if(TARGET kvferry)
  install(TARGETS kvferry)
elseif(EXISTS "${KVFERRY_PROGRAM}")
  install(PROGRAMS "${KVFERRY_PROGRAM}" TYPE BIN RENAME kvferry)
else()
  message(FATAL_ERROR "Set KVFERRY_PROGRAM to the absolute path of a built kvferry, or configure the parent folder.")
endif()

install(PROGRAMS deploy/kvferry-deploy TYPE BIN)

# The units name the program's path, which `cmake --install --prefix` can still change.
set(KVFERRY_SYSTEMD_UNITS lib/systemd/system CACHE STRING "Where the systemd unit is installed")
string(CONFIGURE [[
  get_filename_component(prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
  cmake_path(APPEND prefix "@CMAKE_INSTALL_BINDIR@" kvferry OUTPUT_VARIABLE program)
  cmake_path(APPEND prefix "@KVFERRY_SYSTEMD_UNITS@" OUTPUT_VARIABLE units)
  string(REGEX REPLACE "(.* .*)" "\"\\1\"" program "${program}")
  foreach(name kvferry.service kvferry-backup.service kvferry-backup.timer)
    file(INSTALL "@CMAKE_CURRENT_SOURCE_DIR@/service/${name}" DESTINATION "${units}")
    file(READ "@CMAKE_CURRENT_SOURCE_DIR@/service/${name}" unit)
    string(REPLACE /usr/bin/kvferry "${program}" unit "${unit}")
    file(WRITE "$ENV{DESTDIR}${units}/${name}" "${unit}")
  endforeach()
]] install_unit @ONLY)
install(CODE "${install_unit}")
install(FILES service/sysusers.conf DESTINATION lib/sysusers.d RENAME kvferry.conf)
install(FILES service/kvferry.yml DESTINATION "${CMAKE_INSTALL_DATADIR}/kvferry")

install(FILES man/kvferry.1 man/kvferry-deploy.1 DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
install(FILES man/kvferry.yml.5 DESTINATION "${CMAKE_INSTALL_MANDIR}/man5")
install(FILES completions/kvferry.bash DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" RENAME kvferry)
set(KVFERRY_ZSH_COMPLETIONS "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" CACHE STRING "Where zsh's completions are installed")
install(FILES completions/kvferry.zsh DESTINATION "${KVFERRY_ZSH_COMPLETIONS}" RENAME _kvferry)

install(FILES "${root}/monitoring/alerts.yml" "${root}/monitoring/grafana-dashboard.json"
  DESTINATION "${CMAKE_INSTALL_DATADIR}/kvferry/monitoring")

# The documents keep their layout, so that their links to each other and to the examples work.
foreach(document README.md CHANGELOG.md CONTRIBUTING.md LICENSE SECURITY.md bench/README.md monitoring/README.md
    src/ring/README.md src/ring/dynomite/PROTOCOL.md src/ring/engine/PROTOCOL.md src/ring/engine/repair/PROTOCOL.md
    src/ring/log/PROTOCOL.md src/ring/members/PROTOCOL.md src/ring/hints/FORMATS.md src/ring/model/FORMATS.md
    src/ring/stores/FORMATS.md tests/cases/README.md tests/cases/ring/README.md tests/sim/README.md
    src/config/README.md tests/DIFFERENCES.md tools/lint/README.md)
  get_filename_component(folder "${document}" DIRECTORY)
  install(FILES "${root}/${document}" DESTINATION "${CMAKE_INSTALL_DOCDIR}/${folder}")
endforeach()
install(DIRECTORY "${root}/docs" "${root}/examples" TYPE DOC PATTERN demo EXCLUDE PATTERN trial EXCLUDE)
install(PROGRAMS "${root}/examples/ring/demo" "${root}/examples/ring/trial" DESTINATION "${CMAKE_INSTALL_DOCDIR}/examples/ring")
install(DIRECTORY container helm kubernetes DESTINATION "${CMAKE_INSTALL_DOCDIR}/packaging" PATTERN .env EXCLUDE PATTERN peer-tls EXCLUDE)
