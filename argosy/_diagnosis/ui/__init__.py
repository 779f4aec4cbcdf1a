"""The web UI, which shows a recording or a running cluster.

`story/` turns a recording into each object's changes, a summary of its state and the diagnoses of `argosy why`. The
browser code in `web/src/` only navigates and draws that story. A saved file has one part, and a live cluster adds
four parts a second, so the same UI serves both. Lists draw a bounded number of rows, unhealthy objects first.

The embedded story is gzipped and base64-encoded, so its text cannot close an HTML element. The content security
policy allows only the UI's own script and style. `recording.html` cannot connect anywhere, and the live UI only to
its server. The token travels in the URL's fragment and then in a header, because a cookie would be sent to every port
on 127.0.0.1.
"""
