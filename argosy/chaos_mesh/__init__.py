"""The chaos-mesh.org/v1alpha1 API of the `chaos-mesh` add-on: its CRDs, validation and translation to PodFaults.

Everything here is pure. The API server validates and authorizes these objects at apply time
(`admission/plugins/chaos_mesh.py`), and `control_plane/controllers/chaos_mesh/` acts on them.
"""
