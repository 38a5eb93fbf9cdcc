# The rules of `cmake --install`.
#
# This folder is also a project of its own, which installs a program that was built elsewhere:
#   cmake -S packaging -B FOLDER -DKVFERRY_PROGRAM=PATH
cmake_minimum_required(VERSION 3.25)
if(NOT TARGET kvferry)
  project(kvferry LANGUAGES NONE)
  set(CMAKE_INSTALL_LIBDIR lib)  # Without a compiler GNUInstallDirs cannot choose, and nothing is installed there.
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

install(FILES man/kvferry.1 DESTINATION "${CMAKE_INSTALL_MANDIR}/man1")
install(FILES man/kvferry.yml.5 DESTINATION "${CMAKE_INSTALL_MANDIR}/man5")
install(FILES completions/kvferry.bash DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" RENAME kvferry)
set(KVFERRY_ZSH_COMPLETIONS "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" CACHE STRING "Where zsh's completions are installed")
install(FILES completions/kvferry.zsh DESTINATION "${KVFERRY_ZSH_COMPLETIONS}" RENAME _kvferry)

install(FILES "${root}/monitoring/alerts.yml" "${root}/monitoring/grafana-dashboard.json"
  DESTINATION "${CMAKE_INSTALL_DATADIR}/kvferry/monitoring")

# The documents keep their layout, so that their links to each other and to the examples work.
install(FILES "${root}/README.md" TYPE DOC)
install(DIRECTORY "${root}/docs" "${root}/examples" TYPE DOC PATTERN demo EXCLUDE)
install(PROGRAMS "${root}/examples/ring/demo" DESTINATION "${CMAKE_INSTALL_DOCDIR}/examples/ring")
install(FILES "${root}/monitoring/README.md" DESTINATION "${CMAKE_INSTALL_DOCDIR}/monitoring")
install(DIRECTORY container kubernetes DESTINATION "${CMAKE_INSTALL_DOCDIR}/packaging")
