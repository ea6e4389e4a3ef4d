"""`python -m aurora_lab.emulator.dataplane.build_template FOLDER` builds the template that the region image ships."""

import sys
from pathlib import Path

from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime

if __name__ == "__main__":
    PostgreSqlTemplate(EmbeddedRuntime(), Path(sys.argv[1])).ensure_data_dir()
