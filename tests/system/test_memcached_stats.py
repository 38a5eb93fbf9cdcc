"""What `kvferry memcached` reports to operators through `stats`, `watch` and its port file."""

from support.process import wait_for


def test_the_flash_tier_has_an_empty_list(memcached_mode, wire):
    wire(memcached_mode("-l", "127.0.0.1:0").port()).ask(b"stats extstore\r\n", b"END\r\n")


def test_scripts_may_ask_for_the_flash_tier(scripted, tmp_path):
    result = tmp_path / "result"
    scripted("""
function mcp_config_pools()
    mcp.register_cron("look", { every = 1, func = function()
        local is_good = pcall(mcp.server_stats, "extstore")
        local file = io.open("%s", "w")
        file:write(tostring(is_good))
        file:close()
    end })
end
function mcp_config_routes() end
""" % result)
    assert wait_for(lambda: result.exists() and result.read_text(), 10, "the cron function has run") == "true"
