"""Gives the nodes of a cluster from before 0.9.0 copies of the host's files that their volumes showed then.

`migration` takes the volumes from `volumes`. For each, `plan` finds the files that `view` says the node saw, and
`copying` puts them in place. `argosy._kube.scheduling.uncopied_volumes` keeps the pods waiting meanwhile.
"""
