"""The former name of `argosy.objects.errors`, kept for programs that import `ApiError` from here."""

from argosy.objects.errors import *  # noqa: F403
