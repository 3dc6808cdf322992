"""Writes dynamo_kv/_sync from dynamo_kv/_async, so that both clients have one source.

Only order.py and system.py are written for each of them. With --check, this fails if a file is out of date.
"""

import re
import subprocess
import sys
from pathlib import Path

REPLACEMENTS = {
    r"\b(async|await) ": "",
    r"\bAsync(?=[A-Z])": "",
    r"\b__a(enter|exit)__": r"__\1__",
    r"\baclosing\b": "closing",
}


def translate(source: Path, target: Path) -> str:
    text = f"# Code generated from _async/{source.name} by `make clients-fmt`. DO NOT EDIT.\n"
    text += source.read_text()
    for pattern, replacement in REPLACEMENTS.items():
        text = re.sub(pattern, replacement, text)
    for step in ["check", "--select", "I,UP028", "--fix-only", "--unsafe-fixes"], ["format"]:
        command = ["ruff", *step, "--quiet", "--no-cache", "--stdin-filename", str(target)]
        text = subprocess.check_output(command, input=text, text=True)  # noqa: S603
    return text


def main() -> None:
    package = Path(__file__).parent / "dynamo_kv"
    for source in (package / "_async").glob("[a-z]*.py"):
        if source.name in ("order.py", "system.py"):
            continue
        target = package / "_sync" / source.name
        text = translate(source, target)
        if "--check" not in sys.argv:
            target.write_text(text)
        elif target.read_text() != text:
            sys.exit(f"{target} is out of date; run make clients-fmt")


if __name__ == "__main__":
    main()
