"""Prints a history with the answers of two twins."""
from plan import History, Plan
from session import Answer
from twin import TWINS

ROWS_SHOWN = 6


def brief(answer: Answer, other: Answer) -> str:
    """If the answers differ, the rows in which they do."""
    rows = [row for row in answer.rows if row not in other.rows] or answer.rows
    text = ' / '.join('|'.join((value or '')[:200] for value in row) for row in rows[:ROWS_SHOWN])
    more = f' ... ({len(rows)} rows)' if len(rows) > ROWS_SHOWN else ''
    return f'{answer.error} {text}{more} {"; ".join(answer.messages)}'.strip()


def show(twin: str, plan: Plan, steps: History, expected: list[Answer], got: list[Answer]) -> None:
    epoch = steps[0].epoch
    for step, a, b in zip(steps, expected, got):
        if pauses := plan[epoch:step.epoch]:
            print('  --', *(f'[{f"{p.checkpoint} {p.restart}".strip()}] +{p.seconds}s'
                            for p in pauses))
        epoch = step.epoch
        print(f'  {step.session}: {" ".join(step.sql.split())};', end='')
        if a == b:
            print(f'  -- {brief(a, b)}')
        else:
            print(f'\n     -- {TWINS[twin].equals}: {brief(a, b)}\n     -- {twin}: {brief(b, a)}')
