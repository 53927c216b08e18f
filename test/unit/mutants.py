#!/usr/bin/env python3
"""Plants small faults in the engine's storage code, and counts those that the unit tests find.

    make mutants                    all of them
    make mutants ONLY=shelf_join    those whose name matches this regular expression

A mutant changes one operator or constant, or drops one statement. It is killed if a test fails,
crashes or loops. Only the quick tests run, with a third of their rounds, one SEED and no
sanitizers. The mutants in `equivalent-mutants` are left out.

Each file is compiled once: every function becomes a switch over its mutated bodies.
"""
import os
import re
import resource
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Iterator, NamedTuple

UNIT = Path(__file__).resolve().parent
ENGINE = UNIT.parents[1] / "src/engine"
BUILD = UNIT / "build/mutants"
TARGET_PERCENT = 90
CPU_SECONDS = 60

# The tests of each file, quickest first.
TESTS = {
    "block_read.c": ["block_limits", "block"],
    "block_write.c": ["block"],
    "expiry.c": ["expiry", "shelf"],
    "group.c": ["expiry", "stream_edges", "cancelled", "shelf", "group"],
    "lz.c": ["block"],
    "shelf.c": ["stream_edges", "shelf"],
    "stream_delete.c": ["stream_edges", "shelf", "stream"],
    "stream_read.c": ["stream_edges", "shelf"],
}
# Of group.c, only the functions that deal with gaps are mutated.
GAPS = re.compile(r"gap|group_owes|group_undelivered")

SWAPS = [(" < ", " <= "), (" > ", " >= "), (" == ", " != "), ("&&", "||"), (" + ", " - "),
         ("+=", "-="), ("true", "false")]
RULES = [(re.escape(old), new) for pair in SWAPS for old, new in (pair, pair[::-1])] + [
    (r"!(?!=)", ""),
    (r"(?m)^\t+(\(void\) .*|\w+\(.*\)|\S+ [-+]?= .*|\S+(\+\+|--)|break|continue|return);", ";"),
]
FUNCTION = re.compile(r"^(\w+)\([^{;]*^(\{.*?^\})", re.M | re.S)
NOT_CODE = re.compile(r'/\*.*?\*/|"[^"\n]*"|\bassert\(.*?\);|\(void\) \w+;', re.S)


class Mutant(NamedTuple):
    line: int
    name: str  # has no line number, so that it outlasts edits elsewhere
    function: str
    body: str


def mutants_of(file: str) -> Iterator[Mutant]:
    source = (ENGINE / file).read_text()
    code = NOT_CODE.sub(lambda match: " " * len(match[0]), source)
    seen: Counter[str] = Counter()
    for function in FUNCTION.finditer(code):
        if file == "group.c" and not GAPS.search(function[0]):
            continue
        edits = [(*match.span(), new) for pattern, new in RULES
                 for match in re.compile(pattern).finditer(code, *function.span(2))]
        for start, end, new in sorted(edits):
            before = code[code.rfind("\n", 0, start):start]
            after = code[end:code.find("\n", end)]
            edit = f"[{code[start:end].strip()} => {new.strip()}]"
            name = " ".join(f"{file} {function[1]}: {before} {edit} {after}".split())
            seen[name] += 1
            yield Mutant(source.count("\n", 0, start) + 1,
                         name if seen[name] == 1 else f"{name} #{seen[name]}", function[1],
                         source[function.start(2):start] + new + source[end:function.end(2)])


def compile_mutants(file: str, mutants: dict[int, Mutant]) -> dict[int, Mutant]:
    """Compiles the file with all of its mutants that are valid C, and returns those."""
    def with_switch(function: re.Match[str]) -> str:
        cases = "".join(f'#line 1 "mutant{number}"\ncase {number}: {mutant.body} break;\n'
                        for number, mutant in mutants.items() if mutant.function == function[1])
        head = function[0].removesuffix(function[2])
        return f'{head}{{ switch (mutant) {{\n{cases}#line 1 "{file}"\ndefault: {function[2]} }} }}'

    source = BUILD / "mutated.c"
    original = (ENGINE / file).read_text()
    source.write_text("extern long mutant;\n" + FUNCTION.sub(with_switch, original))
    # The pattern makes a mutant that reads an uninitialized variable behave the same in each run.
    # Inlining a switch into each body of another would take gigabytes.
    gcc = subprocess.run(["gcc", "-std=c23", "-w", "-ftrivial-auto-var-init=pattern", "-Og",
                          "-Dalways_inline=unused",
                          "-DENGINE_TEST", f"-I{ENGINE}", "-c", "-o", BUILD / "mutated.o", source],
                         capture_output=True, text=True)
    if gcc.returncode == 0:
        return mutants
    valid = {n: mutant for n, mutant in mutants.items()
             if not re.search(rf"^mutant{n}:\d", gcc.stderr, re.M)}
    if valid == mutants:
        sys.exit(gcc.stderr)
    return compile_mutants(file, valid)


def link(test: str) -> None:
    """The mutated object comes before the library, and so replaces its original."""
    program, library = BUILD / f"test_{test}", BUILD / "engine.a"
    subprocess.run(["make", "-s", "-C", UNIT, f"BUILD={BUILD}", "SAN=", "OPT=-O2 -g0",
                    f"{program}.o", library], check=True)
    subprocess.run(["gcc", "-o", program, f"{program}.o", BUILD / "mutated.o", library], check=True)


def set_limits() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))
    resource.setrlimit(resource.RLIMIT_AS, (1 << 30, 1 << 30))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def survives(file: str, number: int) -> bool:
    env = {"SEED": os.environ.get("SEED", "1"), "MUTANT": str(number)}
    return all(subprocess.run([BUILD / f"test_{test}"], env=env, capture_output=True,
                              preexec_fn=set_limits).returncode == 0 for test in TESTS[file])


def run_mutants(file: str, mutants: list[Mutant]) -> Counter[str]:
    valid = compile_mutants(file, dict(enumerate(mutants, 1)))
    for test in TESTS[file]:
        link(test)
    if not survives(file, 0):
        sys.exit(f"the tests of {file} fail without a mutant")
    survived = 0
    for number, mutant in valid.items():
        if survives(file, number):
            survived += 1
            print(f"survived at line {mutant.line}: {mutant.name}", flush=True)
    return Counter(killed=len(valid) - survived, survived=survived)


def equivalents() -> set[str]:
    names = set()
    for paragraph in (UNIT / "equivalent-mutants").read_text().split("\n\n"):
        if not paragraph.startswith("# "):
            sys.exit(f"equivalent-mutants gives no reason for:\n{paragraph}")
        names |= {line for line in paragraph.splitlines() if not line.startswith("#")}
    return names


def main() -> None:
    mutants = {file: list(mutants_of(file)) for file in TESTS}
    equivalent = equivalents()
    for name in sorted(equivalent - {m.name for file in TESTS for m in mutants[file]}):
        print(f"listed as equivalent, but no longer exists: {name}")
    BUILD.mkdir(parents=True, exist_ok=True)
    total: Counter[str] = Counter()
    for file in TESTS:
        chosen = [m for m in mutants[file] if re.search(os.environ.get("ONLY", ""), m.name)]
        if not chosen:
            continue
        counts = run_mutants(file, [m for m in chosen if m.name not in equivalent])
        counts["equivalent"] = sum(m.name in equivalent for m in chosen)
        print(f"{file}:", ", ".join(f"{n} {result}" for result, n in counts.items()), flush=True)
        total += counts
    tested = total["killed"] + total["survived"]
    if tested == 0:
        sys.exit("no mutant was tested")
    percent = 100 * total["killed"] / tested
    print(f"killed {total['killed']} of {tested} ({percent:.1f}%)")
    if percent < TARGET_PERCENT:
        sys.exit(f"the target is {TARGET_PERCENT}%")


if __name__ == "__main__":
    main()
