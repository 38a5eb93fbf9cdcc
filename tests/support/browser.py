"""Headless Chromium, driven through ChromeDriver."""

import os
import shutil
import time
from pathlib import Path

import pytest
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from support.process import wait_for

PATIENCE_SECONDS = 60
POLL_SECONDS = 0.1
# The last five flags keep the browser from contacting any host by itself.
FLAGS = ["--headless", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", "--no-proxy-server",
         "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


class Browser:
    """One window. Elements are named by CSS selectors."""

    def __init__(self, folder: Path):
        chromium, driver = shutil.which("chromium"), shutil.which("chromedriver")
        if chromium is None or driver is None:
            pytest.fail("chromium and chromedriver must be on the PATH (packages chromium and chromium-driver)")
        options = webdriver.ChromeOptions()
        options.binary_location = chromium
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        for flag in [*FLAGS, "--user-data-dir=%s" % folder, *(["--no-sandbox"] if os.geteuid() == 0 else [])]:
            options.add_argument(flag)
        self.driver = webdriver.Chrome(service=Service(driver), options=options)

    def stop(self):
        self.driver.quit()

    def emulate(self, width: int, height: int, scheme: str = "light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def run(self, script: str, *arguments):
        return self.driver.execute_script(script, *arguments)

    def find(self, selector: str):
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    def submit(self, selector: str, text: str):
        """Types into an input, and presses Enter."""
        self.find(selector).clear()
        self.find(selector).send_keys(text + "\n")

    def texts(self, selector: str) -> list:
        """Returns the text of each visible match."""
        return self.run("return [...document.querySelectorAll(arguments[0])]"
                        ".filter((found) => found.checkVisibility()).map((found) => found.innerText)", selector)

    def text(self, selector: str) -> str:
        return "\n".join(self.texts(selector))

    def rows(self, selector: str) -> dict:
        """Maps the first cell of each row of a table to the row's cells by their column titles."""
        titles, *rows = [row.split("\t") for row in self.texts(selector + " tr")] or [[]]
        return {cells[0]: dict(zip(titles, cells)) for cells in rows if len(cells) > 1}

    def wait(self, condition, what: str):
        """A failure shows the text of the page and the console."""
        try:
            return wait_for(lambda: condition() or time.sleep(POLL_SECONDS), PATIENCE_SECONDS, what)
        except AssertionError as failure:
            raise AssertionError("\n".join([str(failure), self.text("body"), *self.problems()])) from None

    def wait_text(self, selector: str, text: str):
        self.wait(lambda: text in self.text(selector), "%s shows %r" % (selector, text))

    def problems(self) -> list:
        """Returns the script errors and policy violations since the last call, but not failed requests."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]
