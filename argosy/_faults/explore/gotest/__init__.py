"""Runs a project's own envtest suite while its manager's writes fail (`argosy explore --go-test`).

`packages` finds the suites and `overlay` compiles them with the Go code in `hook/`. `runner` performs one run, and
`transcript` reads its output. `exploration` plans the runs, `confirmation` narrows a failure down to one write, and
`explanation` turns that into a finding.
"""
