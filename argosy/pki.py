"""The former name of `argosy.wire.pki`.

Kubelets and supervisors of 0.3.0 import it late, possibly after Argosy was upgraded under them. Their copy of
`argosy.former_names` does not know the new name, so this alias has to be a file.
"""

import sys

from argosy.wire import pki

sys.modules[__name__] = pki
