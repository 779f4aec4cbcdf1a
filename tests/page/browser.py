"""Helpers for testing the web UI in the local Chromium with Playwright."""

import contextlib
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, expect, sync_playwright

from argosy._diagnosis.ui.page import write_recording_html
from tests.page.recordings import RecordingBuilder
from tests.support.programs import require_program

WIDTHS = (400, 2000)
TIMEOUT_MS = 30_000
FLAGS = (
    *("--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"),
    *("--disable-component-update", "--disable-sync"),
)


@contextlib.contextmanager
def launch_chromium() -> Iterator[Browser]:
    """Launch Chromium for the block. `asyncio.run` fails inside it, because Playwright's event loop counts as
    running.
    """
    # The headless shell draws no browser window around a page, which halves the CPU time.
    program = require_program("chromium-headless-shell", "chromium", "chromium-browser")
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright, tempfile.TemporaryDirectory() as directory:
        if os.geteuid() == 0:  # Only root's tests change this machine's addresses.
            words = shlex.join([sys.executable, str(Path(__file__).with_name("without_netlink.py")), str(program)])
            program = Path(directory, "chromium")
            program.write_text(f'#!/bin/sh\nexec {words} "$@"\n', encoding="utf-8")
            program.chmod(0o700)
        # Chromium refuses to start its sandbox as root.
        yield playwright.chromium.launch(executable_path=program, args=FLAGS, chromium_sandbox=os.geteuid() != 0)


@contextlib.contextmanager
def open_page(
    browser: Browser,
    url: str,
    width: int = 2000,
    height: int = 900,
    *,
    awaited: str = "",
    tolerated: str = "^$",
    **options: object,
) -> Iterator[Page]:
    """Open a page for the block, once it shows the time slider or the `awaited` selector. Fail afterwards if it
    logged to the console, requested another URL or is too wide. `tolerated` is a pattern for expected messages.
    """
    with browser.new_context(viewport={"width": width, "height": height}, **options) as context:
        page, complaints = context.new_page(), []
        own = (url.partition("#")[0], "blob:", "data:")
        page.on("console", lambda message: complaints.append(message.text))
        page.on("pageerror", lambda error: complaints.append(error.stack))
        page.on("request", lambda request: request.url.startswith(own) or complaints.append(f"asked {request.url}"))
        page.goto(url)
        try:
            expect(page.locator(awaited).first if awaited else slider(page)).to_be_visible()
            yield page
            assert page.evaluate("document.documentElement.scrollWidth") <= width
        finally:
            complaints = [text for text in complaints if not re.search(tolerated, text)]
            assert not complaints, complaints


@contextlib.contextmanager
def argosy_ui(*arguments: str) -> Iterator[str]:
    """Run `argosy dashboard` and yield its URL, then assert that it exits cleanly."""
    line = [sys.executable, "-m", "argosy.cli", "dashboard", "--no-browser", *arguments]
    with subprocess.Popen(line, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield re.search(r"http://\S+", process.stdout.readline())[0]
        finally:
            process.terminate()
            process.communicate(timeout=60)
    assert process.returncode == 0


def url_of(run: RecordingBuilder, folder: Path) -> str:
    write_recording_html(run.lines, folder / "recording.html")
    return (folder / "recording.html").as_uri()


def slider(page: Page) -> Locator:
    return page.get_by_role("slider", name="Time")


def slider_time(page: Page) -> float:
    return float(slider(page).get_attribute("aria-valuenow"))


def inspector(page: Page) -> Locator:
    return page.get_by_role("complementary", name="Object")


def open_view(page: Page, name: str) -> Locator:
    """Open one of the main views at any page width, and return its panel."""
    if inspector(page).count():
        page.get_by_role("button", name="Close the object").click()
    page.get_by_role("main").get_by_role("tab", name=name).click()
    return page.get_by_role("main").get_by_role("tabpanel", name=name)


def side_pane(page: Page) -> Locator:
    """Return the side pane: the left pane on a wide page, or the first view on a narrow one."""
    if page.viewport_size["width"] >= 900:
        return page.get_by_role("complementary", name="What happened")
    return open_view(page, re.compile("Cause|Not ready"))
