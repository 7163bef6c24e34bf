#!/usr/bin/env python3
"""Lets programs run with an older C library than that of the machine which links them.

  glibc.py stubs VERSION FOLDER CC...   writes libraries to link against, which have only the
                                        symbols that this version of glibc had
  glibc.py needed PROGRAM...            prints the version that the programs need

glibc keeps all old versions of a symbol, but the linker takes the newest. A symbol that Rust's
library only uses if it is there would also become a need.
"""

import pathlib
import re
import subprocess
import sys

SYMBOL = re.compile(r"(\w+) +(I?FUNC|OBJECT) +\w+ +\w+ +\d+ (\w+)@@?GLIBC_([\d.]+)$", re.MULTILINE)


def run(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def numbers(version):
    return [int(part) for part in version.split(".")]


def write_stub(name, limit, folder, compiler):
    table = run("readelf", "--dyn-syms", "--wide", run(*compiler, f"-print-file-name={name}"))
    found = sorted(SYMBOL.findall(table), key=lambda it: numbers(it[3]))
    newest = {it[2]: it for it in found if numbers(it[3]) <= numbers(limit)}
    code, versions = [], {}
    for size, kind, symbol, version in newest.values():
        code.append(f"char {symbol}[{size}] = {{1}};" if kind == "OBJECT" else f"void {symbol}() {{}}")
        versions.setdefault(version, []).append(f"{symbol};")
    source, script = folder / f"{name}.c", folder / f"{name}.map"
    source.write_text("\n".join(code))
    script.write_text("\n".join(f"GLIBC_{it} {{ {' '.join(own)} }};" for it, own in versions.items()))
    run(*compiler, "-shared", "-nostdlib", "-fno-builtin", "-w", source, "-o", folder / name,
        f"-Wl,-soname,{name},--version-script,{script}")


def write_stubs(limit, folder, *compiler):
    folder = pathlib.Path(folder).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    for name in ["libc.so.6", "libm.so.6"]:
        write_stub(name, limit, folder, compiler)
    # This linker script also names the static part of the library, and the loader.
    script = pathlib.Path(run(*compiler, "-print-file-name=libc.so")).read_text()
    (folder / "libc.so").write_text(re.sub(r"\S*libc\.so\.6", f"{folder}/libc.so.6", script))
    (folder / "libm.so").write_text(f"INPUT ( {folder}/libm.so.6 )\n")


def print_needed(*programs):
    needs = set(re.findall(r"\bGLIBC_([\w.]+)", run("readelf", "--version-info", "--wide", *programs)))
    if unnumbered := [it for it in needs if not it[0].isdigit()]:
        sys.exit(f"the programs need GLIBC_{unnumbered[0]}, which older systems lack; link on one")
    print(max(needs, key=numbers))


{"stubs": write_stubs, "needed": print_needed}[sys.argv[1]](*sys.argv[2:])
