#!/usr/bin/env python3
"""Writes what a package says of its contents: the licence of lifesign, then every crate in the
program with its version and licence, and the texts of those licences.

    copyright.py TARGET

The order depends on nothing but the contents."""

import json
import pathlib
import re
import subprocess
import sys
import textwrap

TOP = pathlib.Path(__file__).resolve().parents[2]
TEXTS = re.compile(r"(licen[cs]e|copying|notice|unlicense)", re.IGNORECASE)
# What a crate offers beside the MIT licence need not be repeated.
OTHERS = re.compile(r"(apache|unlicense|gpl|copying$)", re.IGNORECASE)
NOTICE = re.compile(r"copyright (\(c\)|©|\d)", re.IGNORECASE)
RULE = "\n" + "=" * 78


def ask_cargo(*arguments):
    command = ["cargo", *arguments, "--locked"]
    run = subprocess.run(command, cwd=TOP, stdout=subprocess.PIPE, text=True, check=True)
    return run.stdout


def linked_crates(manifest, *choice):
    """Returns the crates whose code is in a program, by name and version."""
    tree = ask_cargo("tree", "--manifest-path", manifest, *choice, "--prefix", "none",
                     "--edges", "normal,no-proc-macro", "--format", "{p}")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines() if line}
    metadata = json.loads(ask_cargo("metadata", "--manifest-path", manifest, "--all-features",
                                    "--format-version", "1"))
    return {(it["name"], it["version"]): it for it in metadata["packages"]
            if it["source"] and (it["name"], "v" + it["version"]) in linked}


def licence_of(crate):
    """Returns the licence under which a crate is used: of several, MIT."""
    expression = crate["license"]
    return "MIT" if "MIT" in re.split(r" OR |/", expression) else expression


def licence_texts(crate):
    """Returns the texts that must go with copies of a crate."""
    folder = pathlib.Path(crate["manifest_path"]).parent
    files = sorted(it for it in folder.iterdir() if it.is_file() and TEXTS.match(it.name))
    if any("mit" in it.name.lower() for it in files):
        files = [it for it in files if not OTHERS.search(it.name)]
    return [file.read_text(encoding="utf-8", errors="replace").strip() for file in files]


def group(crates):
    """Returns each text once, with the crates that it is for and whose copyright it names."""
    groups = {}
    for crate in crates:
        for text in licence_texts(crate):
            lines = text.splitlines()
            notices = [line.strip() for line in lines if NOTICE.match(line.strip())]
            body = "\n".join(line for line in lines if line.strip() not in notices).strip()
            _, names, holders = groups.setdefault(" ".join(body.split()), (body, {}, {}))
            names[crate["name"]] = True
            holders.update(dict.fromkeys(notices))
    return groups.values()


def main():
    if len(sys.argv) != 2:
        sys.exit("copyright.py: name one target, such as x86_64-unknown-linux-gnu")
    linked = linked_crates("Cargo.toml", "-p", "lifesign", "--target", sys.argv[1])
    linked |= linked_crates("firmware/Cargo.toml", "--features", "board-rp2040",
                            "--target", "thumbv6m-none-eabi")
    crates = [linked[name] for name in sorted(linked)]
    print((TOP / "LICENSE").read_text(encoding="utf-8").strip())
    print("\nOn Debian, the Apache License is in /usr/share/common-licenses/Apache-2.0.")
    print(f"{RULE}\nThe programs and the dongle's firmware contain Rust's standard library, under\n"
          "the MIT license, and these crates:\n")
    for crate in crates:
        print(f"{crate['name']} {crate['version']}: {licence_of(crate)}")
    for body, names, holders in group(crates):
        print(f"{RULE}\n{textwrap.fill(', '.join(names), 78)}:\n")
        print("\n".join([*holders, "", body] if holders else [body]))


if __name__ == "__main__":
    main()
