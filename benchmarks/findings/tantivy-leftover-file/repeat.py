"""After a kill in a commit, tantivy cannot repeat that commit. It needs the package tantivy."""

from harness import killed_before, repeat, run_python

OPEN = """
import tantivy
schema = tantivy.SchemaBuilder().add_text_field("key", tokenizer_name="raw").build()
writer = tantivy.Index(schema, path=".").writer(num_threads=1)
"""
FILL = """
for key in "ab":
    writer.add_document(tantivy.Document(key=key))
"""
DELETE = "writer.delete_documents_by_term('key', 'a')"


def commit(folder, change, *wrapper):
    return run_python(folder, f"{OPEN}\n{change}\nwriter.commit()\nprint('committed')", *wrapper)


def steps(folder):
    index = folder / "index"
    print("add two documents:", commit(index, FILL))
    print("delete one:", commit(index, DELETE, *killed_before("renameat", index / "meta.json")))
    results = [commit(index, DELETE) for _ in range(3)]
    print(*(f"delete it, in a new process: {result}" for result in results), sep="\n")
    return "FileAlreadyExists" in results[0]


repeat(steps, "strace")
