"""Writes the table of results into a file of Markdown, between its marks.

    table.py DIRECTORY FILE

DIRECTORY has a file SDK.WORKERS.tsv for each suite; Prism's verdicts are in prism/ beside this
file, and what there is to say of a test is in notes.tsv: a regular expression, a tab, the note.
A test that fails without a note is named, and the exit status is 1.
"""
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).parent
SDKS = {'go': 'Go', 'python': 'Python', 'java': 'Java'}
MARKS = {'PASS': '✓', 'FAIL': '✗', 'TIMEOUT': '✗ hangs', 'SKIP': '–'}
BEGIN, END = '<!-- results: written by make beam -->\n', '<!-- end of results -->\n'


def read(path):
    """Returns the verdicts of a file by test."""
    lines = [line.rstrip('\n').split('\t') for line in path.open()] if path.exists() else []
    return {line[1]: line[0] for line in lines}


def table(sdk, suites, prism, notes):
    tests = sorted(set().union(*suites.values()))
    if prism:
        suites = suites | {'Prism': prism}
    names, columns = list(suites), list(suites.values())
    passed = [sum(v == 'PASS' for t, v in c.items() if t in tests) for c in columns]
    rows = [['test', *names, ''], ['---'] * (len(names) + 2),
            [f'**{len(tests)} tests, passed:**', *(f'**{n}**' for n in passed), '']]
    for t in tests:
        note = next((n for pattern, n in notes if re.search(pattern, t)), '')
        verdicts = {c[t] for c in columns if t in c}
        if note or verdicts not in ({'PASS'}, {'SKIP'}):
            rows.append([t, *(MARKS.get(c.get(t), '') for c in columns), note])
    return f'#### {SDKS[sdk]}\n\n' + ''.join('| ' + ' | '.join(r) + ' |\n' for r in rows)


def main(directory, file):
    notes = [line.rstrip('\n').split('\t') for line in (HERE / 'notes.tsv').open()]
    text = file.read_text()
    head, rest = text.split(BEGIN)
    tail = rest.split(END)[1]
    parts, failed = [], []
    for sdk in SDKS:
        suites = {p.name[len(sdk) + 1:-4].replace('-', ', '): read(p) for p in sorted(directory.glob(sdk + '.*.tsv'))}
        if suites:
            parts.append(table(sdk, suites, read(HERE / 'prism' / f'{sdk}.tsv'), notes))
        for name, suite in suites.items():
            failed += [f'{sdk} {name} {t}' for t, v in suite.items()
                       if v in ('FAIL', 'TIMEOUT') and not any(re.search(p, t) for p, _ in notes)]
    file.write_text(head + BEGIN + '\n'.join(parts) + END + tail)
    for f in failed:
        print('failed:', f)
    return 1 if failed else 0


sys.exit(main(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])))
