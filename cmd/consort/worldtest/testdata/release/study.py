"""A script that was written against the package of a release. It prints the jobs that have its names."""

import sys
from pathlib import Path

import consort


def main(wheel: str, word: str) -> None:
    assert consort.__file__.startswith(wheel), f"got the package {consort.__file__}, want the one in {wheel}"
    c = consort.connect(login=False)
    code = c["folders"]

    named = code(name="named", line='cat "$@" >answer.txt', frames=[Path("b.txt"), Path("a.txt")])
    assert named["answer"].text() == "b\na\n", named["answer"].text()

    chained = code(line=f"(cat table*; echo {word}) >answer.txt", table=named["answer"])
    assert chained["answer"].text() == f"b\na\n{word}\n", chained["answer"].text()

    sweep = c["probe"].sweep(name="words", each={"text": ["first", word]})
    sweep["answer"].save(word)
    saved = [path.read_text() for path in Path(word).rglob("*") if path.is_file()]
    assert any("first" in text for text in saved) and any(word in text for text in saved), saved
    print(named.id, sweep.id)


main(*sys.argv[1:])
