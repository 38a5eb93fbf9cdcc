"""The fixtures and helpers of the tests that open the dashboard in headless Chromium.

With KVFERRY_SCREENSHOTS set to a folder, the tests save pictures of the page there.
"""

import base64
import os
import re
from pathlib import Path

import pytest

from support.browser import Browser
from support.kvferry import Kvferry
from support.ring import engine_in_turn


@pytest.fixture(name="engine")
def fixture_engine(request):
    """The page does not depend on the I/O engine, so each test runs on one of them."""
    return engine_in_turn(len(request.node.name))


@pytest.fixture(name="kvferry")
def fixture_kvferry(tmp_path_factory, cleanup, engine):
    def start(config):
        server = Kvferry(tmp_path_factory.mktemp("kvferry"), config, engine)
        cleanup.add(server.stop)
        return server
    return start


@pytest.fixture(name="chromium", scope="module")
def fixture_chromium(tmp_path_factory):
    browser = Browser(tmp_path_factory.mktemp("chromium"))
    yield browser
    browser.stop()


@pytest.fixture(name="page")
def fixture_page(chromium):
    """No test may cause a script error or a violation of the Content-Security-Policy."""
    chromium.emulate(1280, 900)
    yield chromium
    # A later test may get the same port, and would inherit the history.
    chromium.run("if (location.protocol === 'http:') addEventListener('pagehide', () => sessionStorage.clear())")
    chromium.driver.get("about:blank")
    assert chromium.problems() == []


def save_screenshot(page, name: str, is_whole_page: bool = True):
    if folder := os.environ.get("KVFERRY_SCREENSHOTS"):
        size = page.driver.execute_cdp_cmd("Page.getLayoutMetrics", {})["cssContentSize"]
        size["width"] = page.run("return innerWidth")
        area = {"captureBeyondViewport": True, "clip": {**size, "scale": 1}} if is_whole_page else {}
        picture = page.driver.execute_cdp_cmd("Page.captureScreenshot", area)
        (Path(folder) / (name + ".png")).write_bytes(base64.b64decode(picture["data"]))


def save_screens(page, name: str):
    """Saves the whole page on a desktop, and its first screen in a low window and on a phone."""
    if os.environ.get("KVFERRY_SCREENSHOTS"):
        for width, height, scheme in ((390, 660, "dark"), (390, 660, "light"), (1280, 700, "dark"), (1280, 900, "light")):
            page.emulate(width, height, scheme)
            page.run("scrollTo(0, 0); return new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
            save_screenshot(page, "%s-%dx%d-%s" % (name, width, height, scheme), is_whole_page=height == 900)


def readout(page, chart: str) -> list:
    """Returns the current values above a chart, without their units. A value that is missing counts as 0."""
    return [float(re.match(r"[\d.]*", text)[0] or 0) for text in page.texts("#%s .readout b" % chart)]


def check_first_screen(page, selector: str, text: str):
    """The first match must have the text, and be visible without scrolling on a laptop and on a phone."""
    for width, height in ((390, 660), (1280, 600)):
        page.emulate(width, height)
        page.wait(lambda: page.run("const found = document.querySelector(arguments[0]); return innerWidth === arguments[2]"
                                   " && found.checkVisibility() && found.innerText.includes(arguments[1])"
                                   " && found.getBoundingClientRect().bottom + scrollY <= innerHeight", selector, text, width),
                  "%s is on the first screen at %d pixels" % (text, width))


def check_phone_layout(page, name: str):
    """Narrows the window to 390 pixels, where neither the page nor any table may overflow sideways."""
    page.emulate(390, 900)
    page.wait(lambda: page.run("return innerWidth === 390 && [...document.querySelectorAll('html, .card, .scroll')]"
                               ".every((box) => box.scrollWidth <= box.clientWidth)"), "nothing is cut off")
    save_screenshot(page, name + "-390")
