"""tantivy loses its last commit in a power failure. Run this as root. It needs the package tantivy.

With `--sync`, the directory is synced after the commit, and nothing is lost.
"""

import subprocess
import sys

from harness import ext4, repeat

OPEN = "import tantivy; index = tantivy.Index(tantivy.SchemaBuilder().add_text_field('key').build(), path='.')"
ADD = "writer = index.writer(num_threads=1); writer.add_document(tantivy.Document(key='a')); writer.commit()"
COUNT = "index.reload(); print(index.searcher().num_docs)"


def steps(folder):
    def documents_after(code):
        command = sys.executable, "-c", f"{OPEN}; {code}; {COUNT}"
        return int(subprocess.run(command, cwd=disk, capture_output=True, check=True).stdout)

    with ext4(disk := folder / "disk") as cut_power:
        print("documents after the commit:", committed := documents_after(ADD))
        if "--sync" in sys.argv:
            subprocess.run(["sync", disk], check=True)
        cut_power()
        print("after the power failure:", left := documents_after("pass"))
    return left < committed


repeat(steps, "mkfs.ext4")
