"""Runs tools/import_jobs.py on files as people save them, and prints a line for each case."""

import contextlib
import gzip
import io
import json
import os
import runpy
import shlex
import tempfile
import zipfile
from pathlib import Path

import psycopg

COLUMNS = "email:required name credit:number"
HEADER = "email,name,credit\n"
ROWS = 'ada@example.org,"Lovelace\n""Ada""",12.50\nzoe@example.org,Zoë €\\,\n'
CSV = HEADER + ROWS     # four lines
SEMICOLONS = CSV.replace(",", ";")
JOBS = [r'{"name": "Lovelace\n\"Ada\"", "email": "ada@example.org", "credit": 12.50}',
        r'{"name": "Zoë €\\", "email": "zoe@example.org", "credit": null}']
VALUES = [*JOBS, "[1, null]", '"\u2028 :stream \\\\u0000"', "1.123456789012345678901"]

main = runpy.run_path(f"{os.environ['STREAM_TREE']}/tools/import_jobs.py")["main"]
db = psycopg.connect(autocommit=True, client_encoding="UTF8")


def check(case: str, content: str | bytes, jobs: list[str], message: str = "",
          arguments: str = COLUMNS, name: str = "X.CSV", declared: bool = True) -> None:
    """An import without jobs must fail, and one without a message must be silent."""
    if declared:
        db.execute("SELECT stream.xdeclare(%s)", (case,))
    with (tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()),
          contextlib.redirect_stderr(io.StringIO()) as err):
        path = Path(folder, name)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        status = main([case, str(path), *shlex.split(arguments)])
    added = [job for job, in db.execute(
        "SELECT stream.unpack_json(fields)::text FROM stream.xrange(%s)", (case,))]
    said = err.getvalue()
    if ((status, added, bool(said)) == (0 if jobs else 1, jobs, bool(message)) and message in said
            and len(said) < 1000):
        print("ok", case, flush=True)
    else:
        print("not ok", case, ascii((status, added, said)), flush=True)


def objects(*rows: tuple[str | None, ...], names: tuple[str, ...] = ("a", "b")) -> list[str]:
    return [json.dumps(dict(zip(names, row))) for row in rows]


def workbook() -> bytes:
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        archive.writestr("xl/workbook.xml", "<workbook/>")
    return content.getvalue()


check("UTF-8 with a BOM", f"\ufeff{CSV}", JOBS)
for encoding in "utf-16-le", "utf-16-be", "utf-32-le":
    check(f"{encoding} with a BOM", f"\ufeff{CSV}".encode(encoding), [], "--encoding utf-16")
for encoding in "windows-1252", "utf-16-le", "utf-16", "utf-32":
    check(f"--encoding {encoding}", CSV.encode(encoding), JOBS, "",
          f"{COLUMNS} --encoding {encoding}")
check("--encoding always applies", "a\né", ['{"a": "Ã©"}'], "", "a --encoding windows-1252")
check("a missing queue", CSV, [], 'queue "a missing queue" does not exist', declared=False)
for end in "\r\n", "\r", "\r\r\n":
    check(f"line end {end!r}", CSV.replace("\n", end), JOBS)
for separator in "\t", "|", ", ":
    check(f"separator {separator!r}", CSV.replace(",", separator), JOBS)
check("decimal commas", SEMICOLONS.replace("12.50", "12,50"), JOBS)
check("sep=", "sep=~\n" + CSV.replace(",", "~"), JOBS)
check("empty rows", f"\n,,\n{HEADER} \n{ROWS},,\n\n\x1a", JOBS)
check("a title", f"Contacts;;\n\n{SEMICOLONS}", JOBS, "line 1: skipping the title 'Contacts;;'")
check("other columns", ",B ,c,A,\n,2,3,007,", ['{"a": "007", "b": 2}'],
      "line 1: skipping the columns c", "a b:number")
check("types", 'a;b;c;d\n1,234;TRUE;2027-01-02;"[1,\n\t2]"',
      ['{"a": 1.234, "b": true, "c": "2027-01-02", "d": [1, 2]}'], "",
      "a:number b:boolean c:date d:json --decimal-mark ,")
check("a long value", "a\n" + "x" * 200_000, ['{"a": "' + "x" * 200_000 + '"}'], "", "a")

# Quotes in text that its writer did not quote.
STRAY = 'a,b\n1,"Night train\n2,Lamp\n\n3,Ruler 12"\n4,Desk\n'
for separator in "\t|,":
    text = STRAY.replace(",", separator)
    merged = objects(("1", 'Night train\n2,Lamp\n\n3,Ruler 12'.replace(",", separator)),
                     ("4", "Desk"))
    check(f"stray quotes and {separator!r}", text, merged if separator == "," else [],
          "line 2: the quotes from here to line 5 enclose one value or several rows", "a b")
    check(f"--quotes csv and {separator!r}", text, merged, "", "a b --quotes csv")
    check(f"--quotes literal and {separator!r}", text,
          objects(("1", '"Night train'), ("2", "Lamp"), ("3", 'Ruler 12"'), ("4", "Desk")), "",
          "a b --quotes literal")
check("stray quotes in one column", 'a\n"x\n12"', objects(("x\n12",)), "--quotes literal", "a")
check("a stray quote in the header", 'a\t"b\n1\t12"\n2\tx', [], "line 1: the quotes from", "a")
for row, values in {'"Blue" mug\t1': ('"Blue" mug', "1"), '"x\t12"': ('"x', '12"')}.items():
    check(f"the quotes of {row!r}", f"a\tb\n{row}", [], "pass --quotes literal", "a b")
    check(f"literal {row!r}", f"a\tb\n{row}", objects(values), "", "a b --quotes literal")
check("quoted tabs and line breaks", 'a\tb\n1\t"x\n\ty\nz"\n"2"\t12" ruler',
      objects(("1", "x\n\ty\nz"), ("2", '12" ruler')), "", "a b")

# Such quotes are ambiguous only if both readings fit the whole file.
for separator in "\t|":
    value, trace = f"x\n2{separator}y", f"It crashes:\nNullPointerException\n{separator}at Main"
    for case, text, jobs, arguments in [
        ("a short line", f'a,b\n1,"{trace}"', objects(("1", trace)), "a b"),
        ("a later row", f'a,b\n1,"{value}"\n3,"z\nz"', objects(("1", value), ("3", "z\nz")), "a b"),
        ("a quoted header", f'"a","b"\n1,"{value}"', objects(("1", value)), "a b"),
        ("a required value", 'a,b\n1,"x\n,y"', objects(("1", f"x\n{separator}y")), "a:required b"),
    ]:
        check(f"{case} decides for {separator!r}", text.replace(",", separator), jobs,
              "reading such text as one value", arguments)
for case, text, message, arguments in [
    ("row names", 'a|b\nr|1|"x\ns|2|y"', "pass --quotes csv", "a b --row-names"),
    ("an empty row", 'a|b\n1|"x\n||\n2|y"', "pass --quotes csv", "a b"),
    ("a third one", 'a|b\n1|"x\n2|y"\n3|"z', "line 4: a quoted value is not closed", "a b"),
]:
    check(f"stray quotes and {case}", text, [], message, arguments)

for separator in ",\t":
    text = 'a,"Ship to \r\ncity",b\r\n1,Oslo,2\r\n'.replace(",", separator)
    check(f"a wrapped name and {separator!r}", text, objects(("1", "2")),
          "line 1: skipping the columns ship to city", "a b")
check("a wanted wrapped name", 'Title\n"Ship\nto",a\nOslo,1',
      objects(("1", "Oslo"), names=("a", "ship to")), "line 1: skipping the title", "a 'ship to'")
check("a row below a wrapped name", 'a,"b\nc",d\n1', [], "line 3: the header has 3", "a d")
check("a title with a stray quote", '"Title\n"a",b\n1,2', objects(("1", "2")),
      "line 1: skipping the title", "a b")

check("colons in names", "a:b,c:d,Name:,x:date,plain12\n1,2,3,4,5",
      ['{"a:b": "1", "c:d": 2, "Name:": "3", "x:date": "4", "plain12": "5"}'], "",
      "a:b c:d:number:required Name::text x:date:text plain12:")
check("a name that ends in a type", "a,x:date\n1,2", [], "as in start:date:text", "a x:date")
check("a misspelt type", "a\n1", [], "the types are text, number", "a:numbr")

TWO = objects(("x", "1"), ("y", None))
for writer, text in {"pandas": ",a,b\n0,x,1\n1,,\n2,y,\n",
                     "pandas with two levels": ",,a,b\n0,0,x,1\n0,1,y,\n",
                     "write.csv": '"","a","b"\n"1","x",1\n"2","y",\n'}.items():
    check(f"row numbers of {writer}", text, TWO, "line 2: skipping the row numbers", "a b")
for writer, text in {"pandas": ",a,b\nfirst,x,1\nsecond,y,\n",
                     "write.table": '"a"\t"b"\n"1"\t"x"\t1\n"2"\t"y"\t\n'}.items():
    check(f"row names of {writer}", text, [], "pass --row-names", "a b")
    check(f"--row-names of {writer}", text, TWO, "", "a b --row-names")
check("--row-names without any", "a,b\nx,1", [], "but this row has 2", "a b --row-names")
check("an unnamed last column", ",a,\n0,x,1", [], "column 3 has the value '1'", "a --row-names")
for row in "1,Total,1", "Total,,1":
    check(f"the totals {row}", f",a,b\n0,x,1\n{row}", [], "like totals", "a b --row-names")

check("Windows-1252", CSV.encode("cp1252"), [], "as in --encoding windows-1252")
check("UTF-16 without a BOM", HEADER.encode("utf-16-le"), [], "--encoding utf-16-le")
check("a NUL", f"{CSV}a,\0,1", [], "line 5: a job cannot contain a NUL")
check("a workbook", workbook(), [], "save a workbook as CSV")
check("gzip", gzip.compress(CSV.encode()), [], "--encoding")
check("an empty file", "", [], "found no header")
check("no header", ROWS, [], "found no header")
check("no columns", '"a"\n"b"', [], "needs its columns", "")
check("a missing column", "\nemail,,credit", [], "line 2: the header has no column name")
check("a duplicate column", f"\nName,{HEADER}", [], "line 2: the header has 2 columns name")
check("an unnamed column", f",{HEADER}x,a,b,1", [], "line 2: column 1 has the value 'x'")
check("a row above the header", f"a,b,\n{CSV}", [], "line 1: this may be a record")
check("an ambiguous number", f"{SEMICOLONS}a;b;1.234", [], "line 5: credit is '1.234': this may")
for kind, value in ("boolean", "x"), ("json", "{"):
    check(f"the {kind} {value}", f"a\n{value}", [], f"line 2: a is '{value}'", f"a:{kind}")
for kind in "number", "date":
    check(f"a long {kind}", "a\n" + "1" * 1_000_000 + "x", [], "1111'...: ", f"a:{kind}")

DAYS = ["2027-01-25", "2027/01/25", "2027-1-25", "20270125", "25 Jan 2027", "25-JAN-2027",
        "January 25, 2027", "Monday, 25th of January 2027", "1/25/2027", "25/01/2027", "25.01.2027",
        "2027-01-25 00:00:00", "2027-01-25T00:00:00.000Z", "1/25/2027 12:00:00 AM"]
check("spellings of a date",
      "a\n" + "".join(f'"{day}"\n' for day in DAYS) + "3/3/2027\n1 Sept 2027",
      objects(*[("2027-01-25",)] * len(DAYS), ("2027-03-03",), ("2027-09-01",)), "", "a:date")
for value, cause in {"01/02/2027": "day and month could be swapped", "46412": "this looks like a",
                     "25-Jan-27": "a year of two digits", "2027-02-30": "there is no such day",
                     "2027-01-25 12:00": "a date cannot hold a time"}.items():
    check(f"the date {value}", f"a\n{value}", [], f"line 2: a is '{value}': {cause}", "a:date")

# The line number counts the title, blank lines and quoted line breaks.
for row, reason in {"a,b": "the header has 3 columns, but this row has 2",
                    "a,b,1,": "the header has 3 columns, but this row has 4",
                    'a,"b,1\nc,d,2': "a quoted value is not closed",
                    'a,"b,1\nc,"d",2': "a quoted value is not closed",
                    ',"b\nc",1': "email is '': a value is required",
                    'a,b,"1,234"': "credit is '1,234': the decimal mark is '.'",
                    "a,b,NaN": "credit is 'NaN': expected a number",
                    "\ufeffname,email,credit": "the header is repeated",
                    "Total,,12.50": "the last row looks like totals"}.items():
    check(f"the row {row!a}", f"Contacts\n\n{CSV}\n{row}\n".replace("\n", "\r\n"), [],
          f"line 8: {reason}")

check("JSON Lines", "\r\n \r\n".join(VALUES).encode("utf-16"), VALUES, "", "--encoding utf-16",
      "x.txt")
check("a JSON array", "[{}, {}]", [], "one JSON array", "", "x.json")
for line, reason in {"{broken": "invalid JSON", "[NaN]": "JSON has no NaN",
                     "1e999999999": "a number is out", "[1e-16384]": "a number is out",
                     r'"\u0000"': "a job cannot", r'"\ud800"': "a job cannot"}.items():
    check(f"the line {line}", f"{{}}\n\n{line}\n", [], f"line 3: {reason}", "", "x.jsonl")
