"""Runs tools/import_jobs.py on files as people save them, and prints a line for each case."""

import contextlib
import gzip
import io
import os
import runpy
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
          arguments: str = COLUMNS, name: str = "X.CSV") -> None:
    """An import without jobs must fail, and one without a message must be silent."""
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stderr(io.StringIO()) as err:
        path = Path(folder, name)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        status = main([case, str(path), *arguments.split()])
    added = [job for job, in db.execute(
        "SELECT stream.unpack_json(fields)::text FROM stream.xrange(%s)", (case,))]
    said = err.getvalue()
    if (status, added, bool(said)) == (0 if jobs else 1, jobs, bool(message)) and message in said:
        print("ok", case, flush=True)
    else:
        print("not ok", case, ascii((status, added, said)), flush=True)


def workbook() -> bytes:
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        archive.writestr("xl/workbook.xml", "<workbook/>")
    return content.getvalue()


for encoding in "utf-8", "utf-16-le", "utf-16-be", "utf-32-le":
    check(f"{encoding} with a BOM", f"\ufeff{CSV}".encode(encoding), JOBS)
for encoding in "windows-1252", "utf-16-le":
    check(f"--encoding {encoding}", CSV.encode(encoding), JOBS, "",
          f"{COLUMNS} --encoding {encoding}")
check("UTF-8 despite --encoding", CSV, JOBS, "", f"--encoding windows-1252 {COLUMNS}")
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

check("Windows-1252", CSV.encode("cp1252"), [], "line 4: the text is not valid UTF-8; name")
check("UTF-16 without a BOM", HEADER.encode("utf-16-le"), [], "--encoding utf-16-le")
check("a NUL", f"{CSV}a,\0,1", [], "line 5: a job cannot contain a NUL")
check("two encodings", CSV.encode() + ROWS.encode("cp1252"), [],
      "line 4: this line looks like UTF-8", f"{COLUMNS} --encoding windows-1252")
check("a workbook", workbook(), [], "save the sheet as CSV")
check("gzip", gzip.compress(CSV.encode()), [], "unpack it")
check("an empty file", "", [], "found no header")
check("no header", ROWS, [], "found no header")
check("no columns", '"a"\n"b"', [], "needs its columns", "")
check("a missing column", "\nemail,,credit", [], "line 2: the header has no column name")
check("a duplicate column", f"\nName,{HEADER}", [], "line 2: the header has 2 columns name")
check("an unnamed column", f",{HEADER}x,a,b,1", [], "line 2: column 1 has the value 'x'")
check("a row above the header", f"a,b,\n{CSV}", [], "line 1: this may be a record")
check("an ambiguous number", f"{SEMICOLONS}a;b;1.234", [], "line 5: credit is '1.234': this may")
for kind, value in ("date", "01/02/2027"), ("date", "2027-02-30"), ("boolean", "x"), ("json", "{"):
    check(f"the {kind} {value}", f"a\n{value}", [], f"line 2: a is '{value}'", f"a:{kind}")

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

check("JSON Lines", "\r\n \r\n".join(VALUES).encode("utf-16"), VALUES, "", "", "x.txt")
check("a JSON array", "[{}, {}]", [], "one JSON array", "", "x.json")
for line, reason in {"{broken": "invalid JSON", "[NaN]": "JSON has no NaN",
                     r'"\u0000"': "a job cannot", r'"\ud800"': "a job cannot"}.items():
    check(f"the line {line}", f"{{}}\n\n{line}\n", [], f"line 3: {reason}", "", "x.jsonl")
