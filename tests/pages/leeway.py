"""Where a page's output differs from run to run in ways that `outputs.py` does not know.

Each expression is looked for in the lines that the page shows. Its groups may be any text; a line in which one
without groups is found need not be printed at all.
"""

LEEWAY: dict[str, tuple[str, ...]] = {
    "recordings": (r"s +(\d+) +deployments",),
    "sdk": (r"state: (.*)", r"pod/hello-\w+-\w+( and 1 more like it): ", r"test_a_website_answers-(\w+)"),
}
"""By the page's name, without `.md`."""
