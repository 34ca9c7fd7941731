"""The completion script works in its shell."""

import subprocess

from harness.program import text_of
from harness.scene import Scene


class Completions(Scene):
    def test_bash_completes_a_subcommand(self):
        press_tab = 'COMP_WORDS=(tintype tx tra); COMP_CWORD=2; _tintype tintype tra tx; echo "${COMPREPLY[@]}"'
        script = f"{text_of(self.program, 'completions bash')}\n{press_tab}"
        self.assertEqual(subprocess.check_output(["bash"], input=script, text=True), "transfer\n")
