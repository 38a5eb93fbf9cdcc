"""Lua files as editors save them are read, or the error names the cause."""

import pytest

from support.kvferry import run
from support.lua_routes import FUNCTION, RUN
from support.wire import storage

PART = '#!/usr/bin/env lua\nlocal text = [[\nSERVER_ERROR read]]\n\n-- A comment.\nANSWER = text .. "\\r\\n"\n'
MAIN = "function mcp_config_pools() end\nfunction mcp_config_routes() mcp.attach(mcp.CMD_MG, function() return ANSWER end) end\n"
# How a configuration can load the file PATH, whose folder is FOLDER.
LOADERS = {
    "dofile": "dofile('PATH')\n",
    "loadfile": "local env = {}\nassert(loadfile('PATH', 't', env))()\nANSWER = env.ANSWER\n",
    "require": "package.path = 'FOLDER/none/?.lua;FOLDER/?.lua'\nassert(select(2, require('part')) == 'PATH')\n",
}
SAVED_FORMS = {
    "mark-and-crlf": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "two-marks": lambda text: ("\ufeff" + text).encode("utf-8-sig"),
    "trailing-blanks": lambda text: text.replace("]]\n\n", "]] \t\n  \n").encode() + b" \n\n",
    "utf-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
}
UNREADABLE = (
    (PART.replace("ANSWER =", "ANSWER\u00a0=").encode(), ":6: ", "near '<\\194>'"),
    (PART.replace("]]\n", "]]\u200b\r\n").encode(), ":3: ", "near '<\\226>'"),
    (b"x = 1\n" + "y = 2\n".encode("utf-8-sig"), ":2: ", "near '<\\239>'"),
    ("x = 1000\n".encode("utf-16")[:-1], ":1: ", "damaged UTF-16; save it as UTF-8"),
)
LIBRARY = 'pools{ main = { backends = { %s } } }\nroutes{ default = route_direct{ child = "%s" } }\n'


def files_for(folder, loader: str, content: bytes) -> str:
    """Returns the value of proxy_config for a configuration that loads `content` with `loader`."""
    part, main = folder / "part.lua", folder / "main.lua"
    part.write_bytes(content)
    main.write_text(LOADERS.get(loader, "").replace("PATH", str(part)).replace("FOLDER", str(folder)) + MAIN)
    return str(main) if loader in LOADERS else "%s:%s" % (part, main)


def start_error(files: str) -> str:
    result = run("memcached", "-l", "127.0.0.1:0", "-o", "proxy_config=" + files)
    assert result.returncode == 1, result.stderr
    return result.stderr


def library_error(folder, text: str) -> str:
    (folder / "routes.lua").write_text(text)
    return start_error("routelib,proxy_arg=%s" % (folder / "routes.lua"))


@pytest.mark.parametrize("loader", ["proxy_config", *LOADERS])
@pytest.mark.parametrize("form", SAVED_FORMS)
def test_a_saved_file_is_read(tmp_path, memcached_mode, wire, loader, form):
    proxy = memcached_mode("-l", "127.0.0.1:0", "-o", "proxy_config=" + files_for(tmp_path, loader, SAVED_FORMS[form](PART)))
    wire(proxy.port()).ask(b"mg k\r\n", b"SERVER_ERROR read\r\n")


@pytest.mark.parametrize("loader", ["proxy_config", *LOADERS])
def test_the_error_names_the_line_and_the_character(tmp_path, loader):
    for content, line, cause in UNREADABLE:
        error = start_error(files_for(tmp_path, loader, content))
        assert "part.lua" + line in error and cause in error, error


@pytest.mark.parametrize("form", SAVED_FORMS)
@pytest.mark.parametrize("prefix", ["", "do ", "local _ = 'mcp_config_pools' do "])
def test_check_accepts_each_file_that_the_route_library_runs(tmp_path, form, prefix):
    pools, routes = (LIBRARY % ('"127.0.0.1:9"', "main")).splitlines()
    (tmp_path / "routes.lua").write_bytes(SAVED_FORMS[form]("%s\n%s%s%s\n" % (pools, prefix, routes, " end" if prefix else "")))
    result = run("check", tmp_path / "routes.lua")
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("form", SAVED_FORMS)
def test_check_reports_the_error_of_the_route_library(tmp_path, form):
    (tmp_path / "routes.lua").write_bytes(SAVED_FORMS[form](LIBRARY % ('"127.0.0.1:9"', "other")))
    result = run("check", tmp_path / "routes.lua")
    assert result.returncode == 1 and "there is no pool or set other" in result.stderr


def test_precompiled_and_missing_files_are_treated_as_in_lua(tmp_path, scripted, wire):
    proxy = scripted("""
        local path = "%s"
        function mcp_config_pools()
            local file = assert(io.open(path, "wb"))
            file:write(string.dump(function() return 1, "\\r\\n" end)):close()
            assert(select(2, dofile(path)) == "\\r\\n")
            assert(select(2, loadfile(path, "t")):find("attempt to load a binary chunk"))
            assert(select(2, loadfile(path .. ".none")):find("cannot open"))
            assert(select(2, pcall(require, "nowhere")):find("no file '[^']*nowhere.lua'"))
        end
        function mcp_config_routes() end""" % (tmp_path / "compiled"))
    wire(proxy.port()).expect_in_step()


def test_the_route_library_reads_a_zone_file_and_backends_with_no_break_spaces(tmp_path, scripted, memcached, wire):
    zone = tmp_path / "zone"
    zone.write_bytes("\r\nwest\u00a0 \r\n\r\n".encode("utf-8-sig"))
    east, west = memcached(), memcached()
    proxy = scripted('local_zone_from_file("%s")\n'
                     'pools{ set_all = { east = { backends = { "%s" } },\n'
                     '                   west = { backends = { "\u00a0%s\u00a0w\u00a0" } } } }\n'
                     'routes{ default = route_zfailover{ children = "set_all" } }' % (zone, east.address, west.address),
                     library=True)
    wire(proxy.port()).ask(storage("set", "k", b"v"), b"STORED\r\n")
    wire(west.port).ask(b"mg k v\r\n", b"VA 1\r\nv\r\n")
    zone.write_bytes("west\r\n".encode("utf-16"))
    assert "save it as UTF-8" in library_error(tmp_path, proxy.file.read_text())


def test_invisible_characters_in_names_are_named(tmp_path):
    assert "backend host contains a no-break space" in library_error(tmp_path, LIBRARY % ('{ host = "127.0.0.1\u00a0" }', "main"))
    (tmp_path / "main.lua").write_text(FUNCTION % ('mcp.pool({ mcp.backend("b", "127.0.0.1", "1\\r") })', RUN))
    assert "backend port contains a space, a tab or a line end" in start_error(str(tmp_path / "main.lua"))
