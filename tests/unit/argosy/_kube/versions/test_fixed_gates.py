"""Gate settings that ask for what already holds do not stop a cluster from starting."""

from unittest.mock import Mock

import pytest

from argosy.deploy.config.features import SettingList, merge_gates
from argosy.deploy.envtest.api_flags import read_features


@pytest.mark.parametrize("setting", ["AtomicFIFO=false", "KubeletPSI=false"])
def test_a_file_gets_a_note(setting):
    report = Mock(spec=["add_note"])
    assert merge_gates(report, [SettingList(("featureGates",), setting)], "1.36") == []
    assert report.add_note.call_args.args[1].startswith(f"{setting.partition('=')[0]} is ignored: ")


def test_envtest_warns_and_applies_the_other_gates(capsys):
    flags = Mock(get_string=lambda _: "", get_strings=lambda _: ["KubeletPSI=false", "EnvFiles=false"])
    assert read_features(flags).switches == ("EnvFiles=false",)
    assert "KubeletPSI is ignored" in capsys.readouterr().err
